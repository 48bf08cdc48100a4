// The names in an archive. They say enough to choose and to prune files without opening them.
// Layout: docs/format/archive.md.

/** Holds files while they are written. */
export const INCOMING_NAME = '.incoming'

/** One node's unbroken run of records. */
export interface TimelineName {
  /** The start of the history id. */
  readonly history: string
  readonly node: string
  /** Counts the node's timelines. */
  readonly number: number
}

export interface BaseName {
  /** The first record that the base does not contain. */
  readonly sequence: number
  readonly atMs: number
}

export const SEGMENT_KINDS = ['data', 'idle', 'note', 'stop'] as const

export interface SegmentName {
  /** Counts the timeline's segments. */
  readonly serial: number
  /** It holds the records from `first` to before `end`. */
  readonly first: number
  readonly end: number
  /** The lowest and highest time of its records; 0 without any. */
  readonly minMs: number
  readonly maxMs: number
  /** The node had no further record up to this time; 0 if that is not known. */
  readonly throughMs: number
  /** Since when the node has been a primary; 0 for a replica. */
  readonly primaryMs: number
  /** Only `data` has records. An `idle` one says nothing that its successor does not; `stop` is a clean shutdown. */
  readonly kind: (typeof SEGMENT_KINDS)[number]
}

const TIMELINE = /^([\da-f]{8})-([\da-f]{8})-(\d{1,9})$/
const BASE = /^(\d{1,15})-(\d{1,15})\.base$/
const SEGMENT = new RegExp(`^((?:\\d{1,15}-){6}\\d{1,15})\\.(${SEGMENT_KINDS.join('|')})$`)

const padded = (number: number): string => String(number).padStart(10, '0')

export function timelineName({ history, node, number }: TimelineName): string {
  return `${history.slice(0, 8)}-${node}-${number}`
}

export function parseTimelineName(name: string): TimelineName | undefined {
  const match = TIMELINE.exec(name)
  return match === null ? undefined : { history: match[1], node: match[2], number: Number(match[3]) }
}

/** Those of `names` that are timelines'. */
export function timelinesAmong(names: readonly string[]): (TimelineName & { readonly name: string })[] {
  return names.filter(name => TIMELINE.test(name)).map(name => ({ ...parseTimelineName(name)!, name }))
}

export function baseName({ sequence, atMs }: BaseName): string {
  return `${padded(sequence)}-${atMs}.base`
}

export function parseBaseName(name: string): BaseName | undefined {
  const match = BASE.exec(name)
  return match === null ? undefined : { sequence: Number(match[1]), atMs: Number(match[2]) }
}

export function segmentFileName({ serial, first, end, minMs, maxMs, throughMs, primaryMs, kind }: SegmentName): string {
  return `${[padded(serial), first, end, minMs, maxMs, throughMs, primaryMs].join('-')}.${kind}`
}

export function parseSegmentName(name: string): SegmentName | undefined {
  const match = SEGMENT.exec(name)
  if (match === null) return undefined
  const [serial, first, end, minMs, maxMs, throughMs, primaryMs] = match[1].split('-').map(Number)
  return { serial, first, end, minMs, maxMs, throughMs, primaryMs, kind: match[2] as SegmentName['kind'] }
}
