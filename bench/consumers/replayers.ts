// npm run bench -- replayers: many clients replay a cold log at a steady rate, under the smallest budget, while a
// worker takes one entry at a time.

import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import net from 'node:net'
import { Worker } from 'node:worker_threads'
import { startServer } from '../../test/support/start-server.js'
import type { Benchmark } from '../harness/benchmark.js'
import { percentiles } from '../harness/figures.js'
import { option, positive, whole } from '../harness/options.js'
import { cpuSecondsOf } from '../harness/processes.js'
import { encode, sendAll, sendInBatches } from '../harness/wire-client.js'

const LOG_BYTES = 256e6
const PAGE_BYTES = 1e6
const END = 'the end of the replay'
const MIB = 1 << 20
const buffer = Buffer.allocUnsafe(64 * 1024)

interface Options {
  readonly clients: number
  readonly rate: number
  readonly megabytes: number
  readonly entryBytes: number
}

/** Resolves to whether the client got all replies. */
function replay(port: number, requests: readonly Buffer[], bytesPerMs: number): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>()
  let [dueMs, tail] = [performance.now(), '']
  const callback = (bytes: number): boolean => {
    tail = (tail + buffer.latin1Slice(Math.max(bytes - 32, 0), bytes)).slice(-32)
    if (tail.includes(END)) socket.destroy()
    const nowMs = performance.now()
    dueMs = Math.max(dueMs, nowMs - 500) + bytes / bytesPerMs
    if (dueMs > nowMs) setTimeout(() => socket.resume(), dueMs - nowMs)
    return dueMs <= nowMs
  }
  const socket = net.connect({ port, host: '127.0.0.1', onread: { buffer, callback } })
  socket.on('error', () => undefined).on('close', () => resolve(tail.includes(END)))
  socket.write(Buffer.concat([...requests, encode('ECHO', END)]))
  return promise
}

export const benchmark: Benchmark<Options> = {
  options: [
    option('--clients <n>', 'replayers', whole, 2000),
    option('--rate <n>', 'KB/s that each reads', positive, 200),
    option('--megabytes <n>', 'what each reads', whole, 12),
    option('--entry-bytes <n>', 'of the log', whole, 1000),
  ],
  columns: ['requests', 'finished', 'seconds', 'CPU, s', 'peak memory, MiB', "worker's P50, ms", 'P99', 'longest'],
  async run({ clients, rate, megabytes, entryBytes }, output) {
    const server = await startServer({ args: ['--bind', '127.0.0.1', '--memory-budget', '256mb'] })
    const { port, pid } = server
    const [entries, perPage] = [Math.ceil(LOG_BYTES / entryBytes), Math.ceil(PAGE_BYTES / entryBytes)]
    const noise = randomBytes(entryBytes + MIB).toString('base64')
    const add = (i: number): Buffer[] => [encode('XADD', 'log', i + 1, 'f', noise.substr((i * 7919) % MIB, entryBytes))]
    await sendInBatches(port, entries, perPage, add)
    await sendAll(port, [encode('XGROUP', 'CREATE', 'jobs', 'g', 0, 'MKSTREAM'), encode('SAVE')])
    for (const pages of [megabytes, 1]) {
      const count = (megabytes / pages) * perPage
      const worker = new Worker(new URL('./replayers-worker.ts', import.meta.url), { workerData: port })
      await once(worker, 'message')
      let peakBytes = 0
      using _sampler = setInterval(() => (peakBytes = Math.max(peakBytes, server.residentBytes())), 100)
      const [beganMs, cpuBefore] = [performance.now(), cpuSecondsOf(pid)]
      const replays = Array.from({ length: clients }, (_, client) => {
        const first = 1 + ((client * 7919) % Math.max(entries - pages * count, 1))
        const request = (page: number): Buffer => encode('XRANGE', 'log', first + page * count, '+', 'COUNT', count)
        return replay(
          port,
          Array.from({ length: pages }, (_, page) => request(page)),
          rate,
        )
      })
      const finished = (await Promise.all(replays)).filter(Boolean).length
      worker.postMessage('stop')
      const { p50Ms, p99Ms, maxMs } = percentiles((await once(worker, 'message'))[0] as number[])
      const [seconds, cpu] = [(performance.now() - beganMs) / 1000, cpuSecondsOf(pid) - cpuBefore]
      const name = pages === 1 ? 'one range' : 'pipelined pages of 1 MB'
      output.row(name, `${finished} of ${clients}`, seconds, cpu, peakBytes / MIB, p50Ms, p99Ms, maxMs)
      if (finished < clients) output.fail(`${clients - finished} replayers were closed`)
    }
    await server.stop()
  },
}
