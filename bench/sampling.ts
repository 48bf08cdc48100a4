// Runs a row in a process of its own (sample.ts). Used by: run.

import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { Row } from './load.js'
import type { PeerName } from './peer.js'
import type { Sampled, SampleRequest } from './sample.js'

/** A row with its samples. */
export interface Result extends Sampled {
  readonly row: Row
  /** Of a round. */
  readonly operations: number
}

/** Into so many a row's operations are divided. */
const TURNS = 20
const SAMPLE_PROGRAM = fileURLToPath(new URL('sample.ts', import.meta.url))
const run = promisify(execFile)

/** @param turnsMax of each server in a round; one, where a row has few operations since each takes seconds */
export async function measure(row: Row, peer: PeerName, rounds: number, turnsMax: number): Promise<Result> {
  const turns = row.operations < TURNS ? 1 : turnsMax
  const operations = Math.ceil(row.operations / TURNS)
  const request: SampleRequest = { row: row.name, peer, rounds, turns, operations }
  const { stdout } = await run(process.execPath, ['--import', 'tsx', SAMPLE_PROGRAM, JSON.stringify(request)])
  return { row, operations: turns * operations, ...(JSON.parse(stdout) as Sampled) }
}
