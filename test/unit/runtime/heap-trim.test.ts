import { execFileSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import t, { type Test } from 'tap'
import { SLOW } from '../../support/slow.js'

const MODULE = fileURLToPath(new URL('../../../src/runtime/heap-trim.ts', import.meta.url))

t.setTimeout(120_000)
const ADDON = fileURLToPath(new URL('../../../native/build/Release/millrace.node', import.meta.url))
const BLOCKS = `
    let blocks = []
    for (let i = 0; i < 10240; i++) blocks.push(Buffer.allocUnsafeSlow(16000).fill(1))
    // One in thirty stays, so that the others are not at the end of the heap.
    blocks = blocks.filter((_, i) => i % 30 === 0)
    for (let i = 0; i < 5; i++) { gc(); await new Promise(resolve => setTimeout(resolve, 20)) }`

t.test('what lies free between blocks in use goes back to the system', SLOW, async t => {
  const program = `
    const { trimHeap } = await import(${JSON.stringify(MODULE)})
${BLOCKS}
    const before = process.memoryUsage.rss()
    const went = trimHeap()
    console.log(JSON.stringify([went, before, process.memoryUsage.rss(), blocks.length]))`
  const args = ['--expose-gc', '--import', 'tsx', '--input-type=module', '-e', program]
  const [went, before, after] = JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' }))
  t.equal(went, true)
  t.ok(after < before - 60 * 1024 * 1024, `${before} bytes resident, then ${after}`)
})

async function passInSlices(t: Test, env: NodeJS.ProcessEnv): Promise<unknown> {
  const program = `
    const { trimHeapSome } = await import(${JSON.stringify(MODULE)})
    ${BLOCKS}
    const pass = bytesMax => {
      let slices = 1
      while (trimHeapSome(bytesMax, 0)) if (++slices > 20_000) throw new Error('the pass does not end')
      return [slices, process.memoryUsage.rss()]
    }
    const before = process.memoryUsage.rss()
    const [half, all, again] = [pass(60e6), pass(1e12), pass(1e12)]
    // What was given back can be had again, and what stayed is whole.
    const more = Array.from({ length: 4096 }, () => Buffer.allocUnsafeSlow(16000).fill(2))
    const all1 = blocks.every(block => block[0] === 1 && block[8000] === 1 && block[15999] === 1)
    const whole = all1 && more.every(block => block[15999] === 2)
    console.log(JSON.stringify({ before, half, all, again, whole }))`
  // A pass ends early if another thread makes the process grow, as V8's compiler does.
  const args = ['--single-threaded', '--expose-gc', '--import', 'tsx', '--input-type=module', '-e', program]
  const { before, half, all, again, whole } = JSON.parse(
    execFileSync(process.execPath, args, { encoding: 'utf8', env }),
  )
  t.ok(half[0] > 50 && all[0] > 50, 'a slice is a block at least')
  t.ok(half[1] < before - 30e6 && half[1] > before - 90e6, `${before} bytes resident, then ${half[1]}`)
  t.ok(all[1] < before - 110e6, `and ${all[1]}`)
  t.ok(again[1] < all[1] + 10e6)
  return t.ok(whole)
}

t.test('a pass gives it back in slices, no more than is asked for, and can be made again', SLOW, t =>
  passInSlices(t, process.env),
)

// V8 puts its code there in about one start of a hundred.
t.test('so it does when a mapping lies behind the program break, and the heap grows elsewhere', SLOW, t => {
  const wall = `${t.testdir()}/wall.so`
  const input = `
    #include <sys/mman.h>
    #include <unistd.h>
    void* wall = mmap((void*)(((long)sbrk(0) | 0xffff) + 1), 1, 0, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0);`
  execFileSync('c++', ['-shared', '-fPIC', '-xc++', '-o', wall, '-'], { input })
  return passInSlices(t, { ...process.env, LD_PRELOAD: wall })
})

t.test('passes beside a program that allocates do not make the address space grow', SLOW, async t => {
  const program = `
    const { readFileSync } = await import('node:fs')
    const { trimHeapEnds, trimHeapSome } = await import(${JSON.stringify(MODULE)})
    const mapped = () => 1024 * /VmData:\\s+(\\d+)/.exec(readFileSync('/proc/self/status', 'latin1'))[1]
    const collect = async () => { for (let i = 0; i < 2; i++) { gc(); await new Promise(r => setTimeout(r, 10)) } }
    trimHeapEnds()
    ${BLOCKS}
    const sizes = []
    for (let pass = 0; pass < 10; pass++) {
      let buffers = []
      for (let slices = 1; trimHeapSome(1e12, 0); slices++) {
        if (slices % 20 === 0) buffers.push(Buffer.allocUnsafeSlow(600_000))
        // These outlive the pass, so a heap that has grown cannot shrink again.
        if (slices % 1000 === 0) blocks.push(Buffer.allocUnsafeSlow(600_000))
      }
      buffers = []
      await collect()
      sizes.push(mapped())
    }
    console.log(JSON.stringify(sizes))`
  const args = ['--expose-gc', '--import', 'tsx', '--input-type=module', '-e', program]
  const sizes = JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' }))
  // V8 frees buffers on another thread, so one sample may still have those of its pass. A grown heap stays grown.
  t.ok(Math.min(...sizes.slice(-3)) < sizes[0] + 40e6, `bytes mapped after each pass: ${sizes}`)
})

t.test('under a data limit, a pass holds no block between its slices', SLOW, async t => {
  const program = `
    const { trimHeapSome } = await import(${JSON.stringify(MODULE)})
    ${BLOCKS}
    const before = process.memoryUsage.rss()
    console.log(JSON.stringify([trimHeapSome(1e12, 0), before - process.memoryUsage.rss(), blocks.length]))`
  const args = ['--data=8000000000', process.execPath, '--expose-gc', '--import', 'tsx', '--input-type=module', '-e']
  const [goesOn, returned] = JSON.parse(execFileSync('prlimit', [...args, program], { encoding: 'utf8' }))
  t.equal(goesOn, false)
  t.ok(returned > 60e6, `${returned} bytes were returned`)
})

t.test('a pass of another thread is its own', SLOW, async t => {
  const program = `
    const { Worker } = await import('node:worker_threads')
    const { trimHeapSome } = await import(${JSON.stringify(MODULE)})
    ${BLOCKS}
    trimHeapSome(1e12, 0)
    const code = "import { createRequire } from 'node:module'; import { parentPort } from 'node:worker_threads';" +
      "const { trimHeapSome } = createRequire('/')(" + JSON.stringify(${JSON.stringify(ADDON)}) + ");" +
      "let n = 1; while (trimHeapSome(1e8, 0) === 1) n++; parentPort.postMessage(n)"
    const slices = await new Promise(resolve => new Worker(code, { eval: true }).once('message', resolve))
    while (trimHeapSome(1e12, 1e6));
    console.log(JSON.stringify([slices, blocks.every(block => block[0] === 1)]))`
  const args = ['--expose-gc', '--import', 'tsx', '--input-type=module', '-e', program]
  const [slices, whole] = JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' }))
  t.ok(slices > 0)
  t.ok(whole)
})

t.test('a heap gives back its free end, also after the allocator has seen large blocks', SLOW, async t => {
  const keptBytes = (before: string): number => {
    // zlib works on a thread of the pool, in whose heap Brotli's tables come and go as a compilation's zones do.
    const program = `
      const { trimHeapEnds } = await import(${JSON.stringify(MODULE)})
      const { brotliCompress } = await import('node:zlib')
      const compress = bytes => new Promise(resolve => brotliCompress(Buffer.alloc(bytes, 'some text '), resolve))
      const collect = async () => { for (let i = 0; i < 5; i++) { gc(); await new Promise(r => setTimeout(r, 20)) } }
      Buffer.allocUnsafeSlow(30e6)
      await compress(10)
      await collect()
      ${before}
      const rss = process.memoryUsage.rss()
      await compress(200_000)
      await collect()
      console.log(process.memoryUsage.rss() - rss)`
    const args = ['--expose-gc', '--import', 'tsx', '--input-type=module', '-e', program]
    const env = { ...process.env, UV_THREADPOOL_SIZE: '1' }
    return Number(execFileSync(process.execPath, args, { encoding: 'utf8', env }))
  }
  const [usually, trimmed] = [keptBytes(''), keptBytes('trimHeapEnds()')]
  return t.ok(trimmed < usually - 2e6, `${usually} bytes were kept, now ${trimmed}`)
})
