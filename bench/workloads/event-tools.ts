// `millrace write` loads a file of JSON lines, and `millrace read` prints it again, as whole processes.

import { spawn } from 'node:child_process'
import { randomInt, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { appendFileSync, mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { alternate, PAIR } from '../harness/alternate.js'
import type { Benchmark } from '../harness/benchmark.js'
import { option, positive, whole, wholeList } from '../harness/options.js'
import { Peer } from '../harness/peer.js'
import { millraceCommand } from '../harness/programs.js'

const MB = 1e6
const LF = 0x0a

interface File {
  readonly path: string
  readonly lines: number
  readonly bytes: number
}

/** An order with a nested list, which has as many parcels as bring the line to about `bytes`. */
function lineOf(order: number, bytes: number): string {
  const event = { order, user: `user-${randomInt(1e5)}`, event_id: randomUUID(), parcels: [] as object[] }
  let line: string
  while ((line = JSON.stringify(event)).length < bytes - 30) {
    event.parcels.push({ number: randomInt(1e12), depot: `depot-${randomInt(40)}`, grams: randomInt(30_000) })
  }
  return `${line}\n`
}

/** Lines repeat only after 16 MB, which is beyond every compression window. */
function makeFile(path: string, lineBytes: number, bytes: number): File {
  const lines = Array.from({ length: Math.ceil(Math.min(bytes, 16 * MB) / lineBytes) }, (_, i) => lineOf(i, lineBytes))
  const part = Buffer.from(lines.join(''))
  const parts = Math.max(Math.round(bytes / part.length), 1)
  for (let i = 0; i < parts; i++) appendFileSync(path, part)
  return { path, lines: parts * lines.length, bytes: parts * part.length }
}

/** Resolves with the tool's time from start to exit, and with what it has printed. */
async function runTool(...args: string[]): Promise<{ seconds: number; bytes: number; lines: number }> {
  const startedMs = performance.now()
  const child = spawn(process.execPath, [...millraceCommand(), ...args], { stdio: ['ignore', 'pipe', 'inherit'] })
  let [bytes, lines] = [0, 0]
  child.stdout.on('data', (chunk: Buffer) => {
    bytes += chunk.length
    for (let at = 0; (at = chunk.indexOf(LF, at) + 1) > 0;) lines++
  })
  const [status] = await once(child, 'close')
  if (status !== 0) throw new Error(`millrace ${args[0]} has ended with ${status}`)
  return { seconds: (performance.now() - startedMs) / 1000, bytes, lines }
}

function measure(side: (typeof PAIR)[number], file: File): Promise<Record<'write' | 'read', number>> {
  return (side === 'millrace' ? Peer.millrace() : new Peer(side, 'everysec')).use(async ({ port }) => {
    const url = `redis://127.0.0.1:${port}`
    const write = await runTool('write', url, 'events', file.path)
    const read = await runTool('read', url, 'events')
    if (read.lines !== file.lines) throw new Error(`read has printed ${read.lines} of ${file.lines} lines`)
    return { write: file.bytes / MB / write.seconds, read: read.bytes / MB / read.seconds }
  })
}

export const benchmark: Benchmark<{ mb: number; sizes: number[]; rounds: number }> = {
  options: [
    option('--mb <n>', 'the size of the file', positive, 1500),
    option('--sizes <bytes,...>', 'the sizes of its lines', wholeList, [1000, 200]),
    option('--rounds <n>', 'runs, of which the median counts', whole, 1),
  ],
  columns: ['bytes a line', 'server', 'write MB/s', 'read MB/s'],
  async run({ mb, sizes, rounds }, output) {
    for (const size of sizes) {
      using directory = mkdtempDisposableSync(join(process.env.BENCH_DIR ?? tmpdir(), 'bench-lines-'))
      const file = makeFile(join(directory.path, 'events.jsonl'), size, mb * MB)
      const figure = await alternate(PAIR, rounds, side => measure(side, file))
      for (const side of PAIR) output.row(file.bytes / file.lines, side, figure(side, 'write'), figure(side, 'read'))
    }
  },
}
