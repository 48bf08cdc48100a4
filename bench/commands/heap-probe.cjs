// Preloaded into a server. On each SIGWINCH it prints how many bytes the main thread has allocated on the heap since
// the previous one.

const { GCProfiler, getHeapStatistics } = require('node:v8')
const { isMainThread } = require('node:worker_threads')

let [profiler, usedBefore, turn] = [undefined, 0, 0]

function report() {
  const used = getHeapStatistics().used_heap_size
  let bytes = used - usedBefore
  for (const { beforeGC, afterGC } of profiler?.stop().statistics ?? [])
    bytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize
  console.log(`report ${++turn}: ${bytes}`)
  profiler = new GCProfiler()
  profiler.start()
  usedBefore = getHeapStatistics().used_heap_size
}

delete process.env.NODE_OPTIONS
if (isMainThread) process.on('SIGWINCH', report)
