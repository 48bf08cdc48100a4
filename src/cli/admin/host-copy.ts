// Copies all shards of `millrace cluster host`, one after the other. etcd is left out, because a host writes etcd's
// records anew from what its shards know.

import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { UsageError } from '../../base/errors.js'
import type { ToolOutput } from '../../base/tool.js'
import { newestOf, readEvidence } from '../../cluster/evidence/shard-evidence.js'
import { Identity } from '../../cluster/failover/identity.js'
import { SLOT_COUNT } from '../../cluster/records.js'
import { formatSpans, slotsIn, spansOf } from '../../cluster/reshard/plan.js'
import { readHostRecord, shardsOf, writeHostRecord } from '../cluster/host/directory.js'
import { backUpDirectory, buildDirectory, copyOthers } from './directory-copy.js'
import type { CopyReport } from './directory-copy.js'

const MOVING = 'Slots are moving between the shards, and no backup was made. Try again after the rebalance.'

/**
 * Fails if slots move meanwhile, since a slot that moves to a shard that was already copied would be in neither copy.
 * @throws UsageError
 */
export async function backUpHost(from: string, to: string, output: ToolOutput): Promise<CopyReport[]> {
  const before = settledSlots(from)
  const gaps = gapsOf(from, before)
  const reports = await copyHost(from, to, async (shard, target) => {
    const report = await backUpDirectory(shard, target, output)
    if (!isDeepStrictEqual(settledSlots(from), before)) throw new UsageError(MOVING)
    return report
  })
  for (const gap of gaps) output.err(`Warning: ${gap}\n`)
  return reports
}

/** Warnings about data that the backup lacks. They are not errors, since other hosts may hold that data. */
function gapsOf(dir: string, slots: readonly number[][]): string[] {
  const gaps = shardsOf(dir).flatMap((name, index) => {
    const { isNew, id, incarnation } = new Identity(join(dir, name))
    if (isNew || slots[index].length === 0 || readEvidence(join(dir, name))?.shard.inSync[id] === incarnation) return []
    return `${name} is not in sync, so its copy may lack acknowledged writes.`
  })
  const held = new Set(slots.flat())
  const missing = Array.from({ length: SLOT_COUNT }, (_, slot) => slot).filter(slot => !held.has(slot))
  if (missing.length === 0) return gaps
  return [...gaps, `The backup lacks the slots ${formatSpans(spansOf(missing))}, which no shard of this host holds.`]
}

/** @throws UsageError */
export async function copyHost(
  from: string,
  to: string,
  copyShard: (from: string, to: string) => Promise<CopyReport>,
): Promise<CopyReport[]> {
  const [record, names] = [readHostRecord(from), shardsOf(from)]
  if (names.length === 0) throw new UsageError(`The host in ${from} has not started its shards yet.`)
  return buildDirectory(to, async draft => {
    const reports = await Array.fromAsync(names, name => copyShard(join(from, name), join(draft, name)))
    copyOthers(from, draft)
    writeHostRecord(draft, record)
    return reports
  })
}

/** The slots that each shard holds. @throws UsageError while a slot has left one shard and not reached the next */
function settledSlots(dir: string): number[][] {
  const all = shardsOf(dir).map(name => readEvidence(join(dir, name)))
  const slots = all.map(evidence => slotsIn(evidence?.held?.slots ?? []))
  const known = all.filter(evidence => evidence !== undefined)
  const { ranges = [] } = newestOf(known.map(({ map }) => map)) ?? {}
  const own = ranges.filter(range => known.some(({ shard, held }) => held !== undefined && shard.id === range.shard))
  const held = new Set(slots.flat())
  if (slotsIn(own.map(({ from, to }) => [from, to])).some(slot => !held.has(slot))) throw new UsageError(MOVING)
  return slots
}
