// What a row is, and the two ways to make load: redis-benchmark, and one client of ours.

import { spawn } from 'node:child_process'
import { build } from 'hdr-histogram-js'
import type { Histogram } from 'hdr-histogram-js'
import type { Fsync } from '../harness/peer.js'
import { loadGenerator } from '../harness/programs.js'
import { target, WireClient } from '../harness/wire-client.js'

export interface Measured {
  /** Operations the CPU is divided by. */
  operations: number
  seconds: number
  /** Round trips, from HDR histograms: redis-benchmark's own, or one of ours around each round trip. */
  latency: Latency
}

/** Milliseconds. */
export interface Latency {
  readonly p50: number
  readonly p95: number
  readonly p99: number
  readonly max: number
}

export interface Row {
  readonly name: string
  readonly what: string
  /** What one operation is. */
  readonly unit: string
  readonly fsync: Fsync
  /** Of a whole run of five rounds; a turn is a twentieth. */
  readonly operations: number
  /**
   * It waits for the device, whose speed changes more than the processor's, or lies within the noise of its budget, or
   * its turns are so short that one compilation would decide several rounds.
   */
  readonly needsManyTurns?: boolean
  /** Its preparation leaves Millrace far more to write than its turns do, and those last until a checkpoint is due. */
  readonly needsCheckpoint?: boolean
  /** The row is one point of a curve: how cost grows with `x`. Left out of the table. */
  readonly curve?: { readonly name: string; readonly x: number; readonly xName: string }
  /** @param operations of all turns together */
  prepare?(port: number, operations: number): Promise<void>
  /**
   * What comes before the measurement, so that no row measures a server's first commands: the same ones.
   * @param share of the usual number of them; rows that no quick run has may pass over it
   */
  warmUp(port: number, share: number): Promise<unknown>
  /** What a turn needs that is not to be measured. */
  beforeTurn?(port: number, operations: number, done: number): Promise<void>
  /** One turn. @param done operations of the turns before it */
  measure(port: number, operations: number, done: number): Promise<Measured>
}

export const WARM_UP_COMMANDS = 200_000
/** The system takes no argument of 128 KiB: a last word beyond this goes through standard input. */
const WORD_BYTES_MAX = 100_000
const LATENCY_US_MAX = 3_600_000_000

/** One run of redis-benchmark with a command of our own. */
export function benchmark(
  port: number,
  operations: number,
  clients: number,
  pipeline: number,
  command: string[],
  keys?: number,
) {
  const args = [
    '-h',
    target.host,
    '-p',
    String(port),
    '-n',
    String(operations),
    '-c',
    String(clients),
    '-P',
    String(pipeline),
    '--csv',
  ]
  if (keys !== undefined) args.push('-r', String(keys))
  return new Promise<Measured>((resolve, reject) => {
    const last = command[command.length - 1]
    const isLong = last.length > WORD_BYTES_MAX
    const child = spawn(loadGenerator(), [...args, ...(isLong ? ['-x', ...command.slice(0, -1)] : command)])
    if (isLong) child.stdin.end(last)
    let text = ''
    child.stdout.on('data', chunk => (text += chunk))
    child.stderr.on('data', chunk => (text += chunk))
    child.on('error', reject)
    child.on('close', () => {
      const line = text.trim().split('\n').at(-1) ?? ''
      const cells = (line.match(/"[^"]*"/g) ?? []).slice(-7).map(cell => Number(cell.slice(1, -1)))
      const [reportedRate, , , p50, p95, p99, max] = cells
      // Its clock counts milliseconds, so a very short run has no finite rate.
      const rate = line.includes('"inf"') ? operations * 1000 : reportedRate
      if (!(rate > 0)) return reject(new Error(`redis-benchmark printed: ${text}`))
      resolve({ operations, seconds: operations / rate, latency: { p50, p95, p99, max } })
    })
  })
}

export async function timed(
  port: number,
  operations: number,
  work: (client: WireClient) => Promise<void>,
): Promise<Measured> {
  const client = await WireClient.connect(port)
  const latencies = build({ highestTrackableValue: LATENCY_US_MAX, numberOfSignificantValueDigits: 3 })
  client.latencies = latencies
  const began = performance.now()
  await work(client)
  const seconds = (performance.now() - began) / 1000
  client.close()
  return { operations, seconds, latency: latencyOf(latencies) }
}

/** @param latencies in microseconds */
export function latencyOf(latencies: Histogram): Latency {
  const ms = (percentile: number) => latencies.getValueAtPercentile(percentile) / 1000
  return { p50: ms(50), p95: ms(95), p99: ms(99), max: latencies.maxValue / 1000 }
}

/**
 * As benchmark(), for the compiler, which takes commands, not seconds. V8 compiles much anew at whatever it meets for
 * the first time: so enough of them for a checkpoint and a full page cache, in a pipeline, and then two more runs,
 * since each begins with CONFIG GET and new connections.
 * @param share of the usual number of commands
 */
export async function warmUpWith(
  port: number,
  share: number,
  clients: number,
  pipeline: number,
  command: string[],
  keys?: number,
): Promise<void> {
  const commands = Math.ceil(share * WARM_UP_COMMANDS)
  const last = Math.ceil(commands / (pipeline === 1 ? 5 : 2))
  await benchmark(port, 3 * commands, clients, 16, command, keys)
  for (let run = 0; run < 2; run++) await benchmark(port, last, clients, pipeline, command, keys)
}
