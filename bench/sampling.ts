// Runs a row in a process of its own (sample.ts). Used by: run, floor.

import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { Row } from './load.js'
import type { PeerName } from './peer.js'
import type { Sample, SampleRequest } from './sample.js'

/** A sample for each round; `peer` is the server that Millrace is compared with. */
export interface Sampled {
  readonly peer: Sample[]
  readonly millrace: Sample[]
}

/** A row with its samples. */
export interface Result extends Sampled {
  readonly row: Row
  /** Of a round. */
  readonly operations: number
}

/** How much is done of a row. */
export interface Effort {
  /** Of each server in a round; one, where a row has few operations since each takes seconds. */
  readonly turns: number
  /** The same for rows that ask for more. */
  readonly manyTurns: number
  /** Of the usual operations of a turn. */
  readonly share: number
  /** Of the usual warm-up: for a redis-server, which compiles nothing, and for any other server. */
  readonly redisWarmUp: number
  readonly warmUp: number
}

export const FULL: Effort = { turns: 4, manyTurns: 12, share: 1, redisWarmUp: 1, warmUp: 1 }
export const QUICK: Effort = { turns: 1, manyTurns: 1, share: 0.4, redisWarmUp: 0.05, warmUp: 0.6 }

/** Into so many a row's operations are divided. */
const TURNS = 20
const SAMPLE_PROGRAM = fileURLToPath(new URL('sample.ts', import.meta.url))
const run = promisify(execFile)

/** For each of the servers a sample for each round, and the operations of a round. */
export async function sampleAll(row: Row, names: readonly PeerName[], rounds: number, effort: Effort) {
  const turns = row.operations < TURNS ? 1 : row.needsManyTurns === true ? effort.manyTurns : effort.turns
  const operations = Math.ceil((row.operations * effort.share) / TURNS)
  const servers = names.map(name => ({ name, warmUp: name === 'redis' ? effort.redisWarmUp : effort.warmUp }))
  const request: SampleRequest = { row: row.name, servers, rounds, turns, operations }
  const { stdout } = await run(process.execPath, ['--import', 'tsx', SAMPLE_PROGRAM, JSON.stringify(request)])
  return { samples: JSON.parse(stdout) as Sample[][], operations: turns * operations }
}

export async function measure(row: Row, peer: PeerName, rounds: number, effort: Effort): Promise<Result> {
  const { samples, operations } = await sampleAll(row, [peer, 'millrace'], rounds, effort)
  return { row, operations, peer: samples[0], millrace: samples[1] }
}
