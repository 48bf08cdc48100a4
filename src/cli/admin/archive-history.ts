// `millrace history`: what deleted or overwrote a key, and when; without a key, the times that an archive can restore.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { lastHeaderOf } from '../../archive/catalog.js'
import type { Segment, Timeline } from '../../archive/catalog.js'
import { ArchiveFault, missingRecords, recordsOf } from '../../archive/extract.js'
import { gapsBetween, gapsIn, spansOf } from '../../archive/reach.js'
import { firstMsOf, lastMsOf } from '../../archive/readings.js'
import { LATEST } from '../../archive/routes.js'
import { CorruptionError } from '../../base/errors.js'
import { parseTime, timeText } from '../../base/time-text.js'
import type { ToolOutput } from '../../base/tool.js'
import { formatSpans } from '../../cluster/reshard/plan.js'
import { quoted } from '../../integrity/finding-text.js'
import type { Flags } from './tool-arguments.js'
import { wholeNumber } from './tool-connection.js'
import { sequenceAt } from '../../storage/wal/journal-record.js'
import { RecordReader } from '../../storage/wal/record-reader.js'
import { openArchive, reachText } from './archive-point.js'
import { SlotOwnership } from './archive-shards.js'
import { DestructiveEffects } from './destructive-effects.js'
import { Progress } from './progress.js'
import { tool } from './tool-arguments.js'

const SYNTAX = {
  summary: 'Lists the commands that deleted or overwrote something of a key.',
  '<archive>': "a server's archive-dir",
  '--key <name>': 'the key; without it, lists the times that can be restored',
  '--db <n>': { help: 'database of the key', default: '0' },
  '--since <time>': 'leaves out earlier commands: ISO 8601 with a zone, or Unix milliseconds',
  '--until <time>': 'leaves out later commands',
  '--all': 'lists every write to the key',
  '--json': 'one JSON object a line',
}

type Options = Flags<typeof SYNTAX>

export const historyTool = tool('history', SYNTAX).action(async ([archive], options, output) => {
  const timelines = openArchive(archive).sort((a, b) => firstMsOf(a) - firstMsOf(b))
  if (options.key === undefined) for (const timeline of timelines) printTimeline(timeline, options, output)
  else await printHistory(timelines, Buffer.from(options.key).latin1Slice(), options, output)
})

function printTimeline(timeline: Timeline, { json }: Options, output: ToolOutput): void {
  const { address, shards } = lastHeaderOf(timeline) ?? {}
  const evidence = shards?.at(-1)?.evidence
  const [shard, slots] = [evidence?.shard.id, evidence?.held && formatSpans(evidence.held.slots)]
  const role = timeline.segments.at(-1)?.primaryMs ? 'primary' : 'replica'
  const [spans, bases] = [spansOf(timeline), timeline.bases.length]
  const gaps = gapsIn(timeline).map(({ first, next }) => ({ first, last: timeline.segments[next].first - 1 }))
  if (json === true) {
    const entry = { timeline: timeline.name, address, role, shard, slots, bases, spans, gaps }
    return output.out(`${JSON.stringify(entry)}\n`)
  }
  const ofShard = shard === undefined ? '' : ` of shard ${shard} (slots ${slots || 'none'})`
  output.out(`timeline ${timeline.name}: ${address ?? 'a node'}, last a ${role}${ofShard}; base backups: ${bases}\n`)
  for (const { fromMs, toMs } of spans) output.out(`  restores ${timeText(fromMs)} to ${timeText(toMs)}\n`)
  for (const { first, last } of gaps)
    output.out(`  has a gap: the file with the records ${first} to ${last} is missing\n`)
}

interface Period {
  readonly sinceMs: number
  readonly untilMs: number
}

/** With a time that it keeps its timeline from reaching. */
type Fault = { readonly fault: ArchiveFault; readonly timeline: Timeline; readonly untilMs: number }
/** The runs of records that were read, by epoch: several nodes archive the same ones. */
type Seen = Map<string, { first: number; end: number }[]>

/** Prints all that can be read. @throws CorruptionError after that, if anything could not */
async function printHistory(timelines: Timeline[], key: string, options: Options, output: ToolOutput): Promise<void> {
  const { db, since, until, all = false, json } = options
  const ownership = new SlotOwnership(timelines, key)
  const database = wholeNumber('--db', db, 2 ** 31 - 1)
  const sinceMs = since === undefined ? 0 : parseTime('--since', since)
  const untilMs = until === undefined || until === 'latest' ? Infinity : parseTime('--until', until)
  const wanted = timelines.flatMap(one => segmentsIn(one, { sinceMs, untilMs })).sort((a, b) => a.orderMs - b.orderMs)
  const faults = [...gapsOf(timelines, { sinceMs, untilMs })]
  const total = wanted.reduce((sum, { segment }) => sum + segment.end - segment.first, 0)
  const progress = new Progress(output, 'read % journal records', total)
  const effects = new DestructiveEffects(key, database, all)
  const seen: Seen = new Map()
  let listed = 0
  const print = (timeline: Timeline, segment: Segment): void => {
    for (const { record, epoch } of recordsOf(segment)) {
      progress.step()
      if (!isNew(seen, epoch.id, sequenceAt(record, 0))) continue
      const reader = new RecordReader(record)
      if (!reader.nextRecord()) continue
      const { nowMs: timeMs, sequence } = reader
      for (const { name, command, isExpiry } of effects.in(reader)) {
        if (timeMs < sinceMs || timeMs > untilMs) continue
        const moved = ownership.isElsewhere(timeline, segment, { sequence, timeMs, name })
        if (moved && (!all || name.startsWith('flush'))) continue
        const time = timeText(timeMs)
        const where = `record ${sequence}${timelines.length > 1 ? ` of ${timeline.name}` : ''}`
        const entry = { time, timeMs, record: sequence, timeline: timeline.name, command, expired: isExpiry, moved }
        const line = `${time}  ${where}  ${command}${moved ? '  (slot move)' : isExpiry ? '  (expired)' : ''}`
        output.out(`${json === true ? JSON.stringify(entry) : line}\n`)
        listed++
      }
    }
  }
  for (const { timeline, segment } of wanted) {
    try {
      print(timeline, segment)
    } catch (fault) {
      if (!(fault instanceof ArchiveFault)) throw fault
      faults.push({ fault, timeline, untilMs: Math.max(segment.maxMs, segment.throughMs) })
    }
    // Lets the output drain.
    await nextTurn()
  }
  if (listed === 0) output.err(`The archive has no such command for key ${quoted(key)} of database ${database}.\n`)
  const [first] = faults
  if (first === undefined) return
  const goodTimes = new Map(faults.map(({ fault }) => [fault.path ?? '', fault.goodMs]))
  const reach = reachText([first.timeline], { ...LATEST, untilMs: first.untilMs }, goodTimes)
  const messages = faults.slice(0, 10).map(({ fault }) => fault.message)
  throw new CorruptionError(`The list may be incomplete. ${messages.join(' ')} ${reach}`)
}

interface PlacedSegment {
  readonly timeline: Timeline
  readonly segment: Segment
  readonly orderMs: number
}

/** Each with a time that keeps them in their order whatever the clock did. */
function segmentsIn(timeline: Timeline, { sinceMs, untilMs }: Period): PlacedSegment[] {
  let orderMs = Infinity
  const startMs = Math.min(firstMsOf(timeline), lastMsOf(timeline))
  const wanted = timeline.segments.toReversed().flatMap(segment => {
    const { minMs, maxMs, throughMs, kind } = segment
    if ((minMs || throughMs) >= startMs) orderMs = Math.min(orderMs, minMs || throughMs)
    const isWanted = kind === 'data' && maxMs >= sinceMs && minMs <= untilMs
    return isWanted ? { timeline, segment, orderMs: Math.min(orderMs, Number.MAX_SAFE_INTEGER) } : []
  })
  return wanted.reverse()
}

/** Those within each timeline, and then those between timelines. */
function* gapsOf(timelines: readonly Timeline[], period: Period): Generator<Fault> {
  for (const timeline of timelines) {
    for (const { first, next } of gapsIn(timeline)) {
      const [fromMs, segment] = [timeline.segments[next - 1]?.throughMs ?? 0, timeline.segments[next]]
      const untilMs = Math.max(segment.maxMs, segment.throughMs)
      if (fromMs <= untilMs && (untilMs < period.sinceMs || fromMs >= period.untilMs)) continue
      yield { fault: new ArchiveFault(missingRecords(first, segment)), timeline, untilMs }
    }
  }
  for (const { earlier, later } of gapsBetween(timelines)) {
    const [{ end, throughMs }, next] = [earlier.segments.at(-1)!, later.segments[0]]
    const untilMs = later.segments.map(one => one.minMs || one.throughMs).find(ms => ms > 0) ?? Infinity
    if (untilMs < period.sinceMs || throughMs >= period.untilMs) continue
    const message = `The archive lacks the records ${end} to ${next.first - 1}, before timeline ${later.name}.`
    yield { fault: new ArchiveFault(message), timeline: earlier, untilMs }
  }
}

function isNew(seen: Seen, epochId: string, sequence: number): boolean {
  const runs = seen.getOrInsert(epochId, [])
  if (runs.some(({ first, end }) => first <= sequence && sequence < end)) return false
  const run = runs.find(({ end }) => end === sequence)
  if (run === undefined) runs.push({ first: sequence, end: sequence + 1 })
  else run.end++
  return true
}
