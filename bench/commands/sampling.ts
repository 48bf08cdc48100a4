// Runs a row, or the points of a curve, in a process of its own (sample.ts).

import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { PeerName } from '../harness/peer.js'
import type { Row } from './load.js'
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

/**
 * The rows in the sets that are measured together. The points of a curve are compared with each other, so they take
 * turns as the servers do; but somebody else's server can hold the data of one row only.
 */
export function setsOf(rows: readonly Row[], peer: PeerName): Row[][] {
  const sets = new Map<string | Row, Row[]>()
  for (const row of rows) {
    const key = peer === 'redis' ? (row.curve?.name ?? row) : row
    sets.set(key, [...(sets.get(key) ?? []), row])
  }
  return [...sets.values()]
}

/** For each of the rows: for each of the servers a sample for each round, and the operations of a round. */
export async function sampleAll(set: readonly Row[], names: readonly PeerName[], rounds: number, effort: Effort) {
  const turnsOf = (row: Row) =>
    row.operations < TURNS ? 1 : row.needsManyTurns === true ? effort.manyTurns : effort.turns
  const turns = Math.max(...set.map(turnsOf))
  const rows = set.map(row => ({ name: row.name, operations: Math.ceil((row.operations * effort.share) / TURNS) }))
  const servers = names.map(name => ({ name, warmUp: name === 'redis' ? effort.redisWarmUp : effort.warmUp }))
  const request: SampleRequest = { rows, servers, rounds, turns }
  const { stdout } = await run(process.execPath, ['--import', 'tsx', SAMPLE_PROGRAM, JSON.stringify(request)])
  return (JSON.parse(stdout) as Sample[][][]).map((samples, i) => ({ samples, operations: turns * rows[i].operations }))
}

export async function measure(set: readonly Row[], peer: PeerName, rounds: number, effort: Effort): Promise<Result[]> {
  const all = await sampleAll(set, [peer, 'millrace'], rounds, effort)
  return all.map(({ samples, operations }, i) => ({ row: set[i], operations, peer: samples[0], millrace: samples[1] }))
}
