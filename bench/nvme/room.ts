// Whether the host has the disk space and the memory for the cases.

import { volumeOf } from '../../src/storage/disk/volume.js'
import { UsageError } from '../harness/benchmark.js'
import { formatNumber } from '../harness/output.js'
import type { ServerKind } from '../suite/results.js'
import { CASES } from './cases.js'
import type { Case } from './cases.js'
import type { Host } from './host.js'

const GIB = 2 ** 30
/** A case's data, with its log and a rewrite of that log. */
const SPACE_PER_DATA_BYTE = 4
const DATA_BYTES_MIN = GIB / 4
/** Millrace refuses writes before a disk is full. */
const RESERVE_BYTES = 2 * GIB

export const fioBytesAt = (scale: number): number => 2 * GIB * scale

/** @throws UsageError */
export function requireSpace(dir: string, names: readonly string[], scale: number): void {
  const needs = names.map(name => {
    const { dataBytes = DATA_BYTES_MIN, bound } = CASES[name]
    return Math.max(SPACE_PER_DATA_BYTE * dataBytes * scale, bound ? fioBytesAt(scale) : 0)
  })
  const [free, needed] = [volumeOf(dir).freeBytes / GIB, (Math.max(...needs) + RESERVE_BYTES) / GIB]
  if (free < needed) {
    throw new UsageError(`${dir} has ${formatNumber(free)} GiB free, and the run needs ${formatNumber(needed)} GiB`)
  }
}

export function reasonToSkip(each: Case, kind: ServerKind, scale: number, host: Host): string | undefined {
  if (kind === 'kvrocks') return each.notOnKvrocks
  // A rewrite of the log may copy the data.
  const fits = kind === 'millrace' || 2 * (each.dataBytes ?? 0) * scale <= host.availableBytes
  return fits ? undefined : 'The data would not fit in memory.'
}
