// Preloaded into a server: prints the most CPU time that its main thread has used between two runs of a 5 ms timer.
// That bounds the longest iteration of the event loop, without the time in which the machine ran something else.

const { openSync, readSync } = require('node:fs')
const { isMainThread } = require('node:worker_threads')

const STARTUP_MS = 1000

function watch() {
  const [file, text] = [openSync('/proc/thread-self/schedstat', 'r'), Buffer.alloc(64)]
  const cpuMs = () => parseInt(text.toString('latin1', 0, readSync(file, text, 0, text.length, 0))) / 1e6
  let [lastMs, longestMs] = [cpuMs(), 0]
  setInterval(() => {
    const nowMs = cpuMs()
    if (nowMs - lastMs > longestMs) console.log(`longest iteration: ${(longestMs = nowMs - lastMs)}`)
    lastMs = nowMs
  }, 5).unref()
}

delete process.env.NODE_OPTIONS
if (isMainThread) setTimeout(watch, STARTUP_MS).unref()
