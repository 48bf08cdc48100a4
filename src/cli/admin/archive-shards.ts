// Which shard of an archive is meant, and which one had a key when.

import { isDeepStrictEqual } from 'node:util'
import { hashSlot } from 'millrace-shared/hash-slot'
import { shardOf } from '../../archive/catalog.js'
import type { Segment, Timeline } from '../../archive/catalog.js'
import { ArchiveFault, evidenceAt, recordsOf } from '../../archive/extract.js'
import type { Point } from '../../archive/routes.js'
import { agreeUpTo, viewsAt } from '../../archive/views.js'
import { UsageError } from '../../base/errors.js'
import { unlessThrown } from '../../base/failures.js'
import { newestOf } from '../../cluster/evidence/shard-evidence.js'
import type { ShardEvidence } from '../../cluster/evidence/shard-evidence.js'
import { sequenceAt } from '../../storage/wal/journal-record.js'
import { RecordReader } from '../../storage/wal/record-reader.js'
import { DestructiveEffects } from './destructive-effects.js'

export interface WantedKey {
  /** latin1 */
  readonly key: string
  readonly database: number
}

/** Those of one shard, or the one that a flag names. @param key chooses the shard otherwise @throws UsageError */
export function selectTimelines(
  all: readonly Timeline[],
  flags: { readonly timeline?: string; readonly shard?: string },
  point: Point,
  key: WantedKey | undefined,
): Timeline[] {
  if (flags.timeline !== undefined) {
    const named = all.filter(({ name }) => name === flags.timeline)
    if (named.length > 0) return named
    throw new UsageError(`The archive has no timeline '${flags.timeline}'; millrace history lists them.`)
  }
  const shards = new Map(all.map(timeline => [timeline, shardOf(timeline)]))
  const ids = [...new Set(shards.values())].filter(id => id !== undefined)
  if (ids.length <= 1 && flags.shard === undefined) return [...all]
  const { untilMs, before } = point
  const wanted =
    flags.shard ?? (key && (before < Infinity ? shardOfRecord(key, shards, before) : ownerAt(key, all, untilMs)))
  const matching = ids.filter(id => wanted !== undefined && id.startsWith(wanted))
  if (matching.length !== 1) {
    const numbers = before < Infinity ? ', or with the --timeline that millrace history shows beside the record' : ''
    const choose = `has the shards ${ids.join(', ')}. Choose one with --shard${numbers}`
    throw new UsageError(`The archive ${ids.length === 0 ? 'is not of a cluster' : choose}.`)
  }
  const histories = new Set(all.filter(one => shards.get(one) === matching[0]).map(({ history }) => history))
  return all.filter(one => shards.get(one) === matching[0] || (!shards.get(one) && histories.has(one.history)))
}

export function ownerIn({ ranges }: ShardEvidence['map'], slot: number): string | undefined {
  return ranges.find(({ from, to }) => from <= slot && slot <= to)?.shard
}

/** By the latest slot map that the nodes had at that time. Those that had ended may be from before a restore. */
function ownerAt({ key }: WantedKey, timelines: readonly Timeline[], ms: number): string | undefined {
  const views = viewsAt(timelines, ms)
  const live = views.filter(({ isLive }) => isLive)
  const maps = (live.length > 0 ? live : views).flatMap(
    ({ timeline, last }) => readableEvidence(timeline.segments.slice(0, last + 1), ms)?.map ?? [],
  )
  const map = newestOf(maps)
  return map && ownerIn(map, hashSlot(key))
}

/** Each shard numbers its own records, so only one may have written the key there, or have had its slot. */
function shardOfRecord(
  wanted: WantedKey,
  shards: ReadonlyMap<Timeline, string | undefined>,
  sequence: number,
): string | undefined {
  const [writers, owners] = [new Set<string | undefined>(), new Set<string | undefined>()]
  for (const [{ segments }, shard] of shards) {
    if (shard === undefined) continue
    const segment = segments.find(({ first, end }) => first <= sequence && sequence < end)
    if (segment !== undefined && mayWrite(wanted, segment, sequence)) writers.add(shard)
    const [first, last] = [readableEvidence(segments.slice(0, 1), 0), readableEvidence(segments, Infinity)]
    for (const evidence of [first, last]) if (evidence) owners.add(ownerIn(evidence.map, hashSlot(wanted.key)))
  }
  owners.delete(undefined)
  const candidates = writers.size > 0 ? writers : owners
  return candidates.size === 1 ? [...candidates][0] : undefined
}

/** Also true if the record cannot be read. */
function mayWrite({ key, database }: WantedKey, segment: Segment, sequence: number): boolean {
  const writes = unlessThrown(ArchiveFault, () => {
    const found = recordsOf(segment).find(({ record }) => sequenceAt(record, 0) === sequence)
    const reader = found && new RecordReader(found.record)
    return reader && reader.nextRecord() && new DestructiveEffects(key, database, true).in(reader).next().done !== true
  })
  return writes ?? true
}

function readableEvidence(segments: readonly Segment[], ms: number): ShardEvidence | undefined {
  return unlessThrown(ArchiveFault, () => evidenceAt(segments, ms))
}

/** Tells a key's own writes from those of a shard that did not have its slot: the copy and clean-up of a slot move. */
export class SlotOwnership {
  readonly #timelines: readonly Timeline[]
  readonly #slot: number
  /** What holds throughout a segment; false if it changes there. */
  #last: { readonly segment: Segment; readonly steady: ShardEvidence | undefined | false } | undefined

  /** @param key latin1 */
  constructor(timelines: readonly Timeline[], key: string) {
    this.#timelines = timelines.filter(timeline => shardOf(timeline) !== undefined)
    this.#slot = hashSlot(key)
  }

  isElsewhere(
    timeline: Timeline,
    segment: Segment,
    { sequence, timeMs, name }: { readonly sequence: number; readonly timeMs: number; readonly name: string },
  ): boolean {
    if (!this.#timelines.includes(timeline)) return false
    const at = (record: number, ms: number): ShardEvidence | undefined => this.#evidence(timeline, segment, record, ms)
    if (this.#last?.segment !== segment) {
      const [first, last] = [at(segment.first, segment.minMs), at(segment.end - 1, segment.maxMs)]
      this.#last = { segment, steady: isDeepStrictEqual(first, last) && first }
    }
    const evidence = this.#last.steady === false ? at(sequence, timeMs) : this.#last.steady
    const owner = evidence && ownerIn(evidence.map, this.#slot)
    if (evidence === undefined || owner === undefined || owner === evidence.shard.id) return false
    // Anything else is shown, since a replica may have learnt of the move at another moment than its primary.
    return name === 'unlink' || name.startsWith('flush') || evidence.move?.target === evidence.shard.id
  }

  /** That of the primary that wrote the record, if its files are there. */
  #evidence(timeline: Timeline, segment: Segment, sequence: number, timeMs: number): ShardEvidence | undefined {
    const candidates = segment.primaryMs > 0 ? [] : this.#timelines.filter(one => one.history === timeline.history)
    for (const other of candidates) {
      const index = other.segments.findIndex(({ first, end }) => first <= sequence && sequence < end)
      if (!(other.segments[index]?.primaryMs > 0) || agreeUpTo(other, timeline, sequence + 1) !== true) continue
      return readableEvidence(other.segments.slice(0, index + 1), timeMs)
    }
    return readableEvidence(timeline.segments.slice(0, timeline.segments.indexOf(segment) + 1), timeMs)
  }
}
