// The encoding of scheduled entries, their tokens and their rules. Layout: docs/format/policy.md.

import { CorruptionError } from '../../../base/errors.js'
import { getU48, putU48 } from '../../../storage/row.js'
import type { Item, ItemTree } from './item-tree.js'
import { TIME_MS_MAX } from './timer-index.js'

export const DUE_BYTES = 6
const SEQUENCE_AT = DUE_BYTES
export const SCHEDULE_KEY_BYTES = 12
const TOKEN = /^(\d{1,15})-(\d{1,15})$/
const RULE = /^(?:EVERY ([1-9]\d*)|CRON (\S+) (.+))$/
/** The value of a named entry. That of another begins with the `*` of its fields, or is a reference to them. */
const NAMED = { MARK: 0x4e, NAME_BYTES: 1, RULE_BYTES: 3, NAME: 5 } as const
/** The header that precedes the value of a named or unnamed entry that waits for a duration. */
const WAIT = { MARK: 0x57, MS: 1, FIRST_DUE_MS: 7, BYTES: 13 } as const
/** The header between those two, of a named entry with NOOVERLAP. */
const LAST_RUN = { MARK: 0x4f, ID_BYTES: 1, ID: 3 } as const

export const SEQUENCE_MAX = 2 ** 48 - 1
export const EVERY_MS_MAX = 10 ** 13
const BATCH_ITEMS = 256
const BATCH_BYTES = 1 << 20

/** When a named entry repeats. */
export type Rule =
  | { readonly everyMs: number; readonly cron?: undefined; readonly zone?: undefined }
  | { readonly cron: string; readonly zone: string; readonly everyMs?: undefined }

/** The wait of an entry that was scheduled with IN, or that a clock step has moved. */
export interface ScheduledWait {
  /** How long before its due time the wait began. */
  readonly ms: number
  /** The due time in the entry's original token. */
  readonly firstDueMs: number
}

export interface ScheduledHeader {
  readonly wait?: ScheduledWait | undefined
  /** Only with NOOVERLAP: the job ID of the last run, or the empty string before the first. */
  readonly lastRun?: string | undefined
  readonly name: Buffer | undefined
  readonly rule: Rule | undefined
}

export interface Scheduled extends ScheduledHeader {
  /** A RESP array. */
  readonly fields: Buffer
}

export interface StoredScheduled extends ScheduledHeader {
  /** The fields, or in an unnamed entry perhaps a reference to them. See scheduledFields(). */
  readonly body: Buffer
}

export function scheduleKey(dueMs: number, sequence: number): Buffer {
  const key = Buffer.allocUnsafe(SCHEDULE_KEY_BYTES)
  putU48(key, 0, dueMs)
  putU48(key, SEQUENCE_AT, sequence)
  return key
}

export function dueMsOf(key: Buffer): number {
  return getU48(key, 0)
}

export function sequenceOf(key: Buffer): number {
  return getU48(key, SEQUENCE_AT)
}

export function tokenOf(key: Buffer): string {
  return `${dueMsOf(key)}-${sequenceOf(key)}`
}

/** Undefined when the text is not a token. */
export function keyOfToken(text: string): Buffer | undefined {
  const match = TOKEN.exec(text)
  const [dueMs, sequence] = [Number(match?.[1]), Number(match?.[2])]
  return dueMs <= TIME_MS_MAX && sequence <= SEQUENCE_MAX ? scheduleKey(dueMs, sequence) : undefined
}

/** @param fields `count` RESP bulk strings */
export function scheduleValue(count: number, fields: Buffer): Buffer {
  const header = `*${count}\r\n`
  const value = Buffer.allocUnsafe(header.length + fields.length)
  value.set(fields, value.latin1Write(header))
  return value
}

/** The empty string for none. */
export function ruleText(rule: Rule | undefined): string {
  if (rule === undefined) return ''
  return rule.cron === undefined ? `EVERY ${rule.everyMs}` : `CRON ${rule.zone} ${rule.cron}`
}

/** Undefined when the text is not a rule. It does not look into an expression or a zone. */
export function parseRule(text: string): Rule | undefined {
  const [, everyMs, zone, cron] = RULE.exec(text) ?? []
  if (cron !== undefined) return { cron, zone }
  return Number(everyMs) <= EVERY_MS_MAX ? { everyMs: Number(everyMs) } : undefined
}

/** The arguments of XCFGRESTORE between the key and the fields. */
export function restoreArguments(
  key: Buffer,
  { wait, lastRun, name, rule }: ScheduledHeader,
): (string | number | Buffer)[] {
  const words: (string | number | Buffer)[] = wait === undefined ? [] : ['WAIT', wait.ms, wait.firstDueMs]
  if (lastRun !== undefined) words.push('NOOVERLAP', lastRun)
  if (name === undefined) words.push('SCHEDULED', tokenOf(key))
  else words.push('NAMED', tokenOf(key), name, ruleText(rule))
  return words
}

export function encodeScheduled({ wait, lastRun, name, rule, fields }: Scheduled): Buffer {
  if (wait !== undefined) {
    const inner = encodeScheduled({ lastRun, name, rule, fields })
    const value = Buffer.allocUnsafe(WAIT.BYTES + inner.length)
    value[0] = WAIT.MARK
    putU48(value, WAIT.MS, wait.ms)
    putU48(value, WAIT.FIRST_DUE_MS, wait.firstDueMs)
    value.set(inner, WAIT.BYTES)
    return value
  }
  if (name === undefined) return fields
  if (lastRun !== undefined) {
    const header = Buffer.alloc(LAST_RUN.ID, LAST_RUN.MARK)
    header.writeUInt16BE(lastRun.length, LAST_RUN.ID_BYTES)
    return Buffer.concat([header, Buffer.from(lastRun, 'latin1'), encodeScheduled({ name, rule, fields })])
  }
  const text = ruleText(rule)
  const header = Buffer.alloc(NAMED.NAME, NAMED.MARK)
  header.writeUInt16BE(name.length, NAMED.NAME_BYTES)
  header.writeUInt16BE(text.length, NAMED.RULE_BYTES)
  return Buffer.concat([header, name, Buffer.from(text, 'latin1'), fields])
}

/** The length of the wait with which a value begins; 0 for none. @throws CorruptionError */
export function waitBytesOf(value: Buffer): number {
  if (value[0] !== WAIT.MARK) return 0
  if (value.length <= WAIT.BYTES) throw new CorruptionError('the wait of a scheduled entry is malformed')
  return WAIT.BYTES
}

/** The due time in the original token of an entry that does not repeat. */
export function firstDueMsOf({ key, value }: Item): number {
  return waitBytesOf(value) > 0 ? getU48(value, WAIT.FIRST_DUE_MS) : dueMsOf(key)
}

/** Gives views of `value`. @throws CorruptionError */
export function decodeScheduled(value: Buffer): StoredScheduled {
  const at = waitBytesOf(value)
  const wait = at === 0 ? undefined : { ms: getU48(value, WAIT.MS), firstDueMs: getU48(value, WAIT.FIRST_DUE_MS) }
  const body = at === 0 ? value : value.subarray(at)
  if (body[0] === NAMED.MARK) return { wait, lastRun: undefined, ...decodeNamed(body) }
  if (body[0] !== LAST_RUN.MARK) return { wait, lastRun: undefined, name: undefined, rule: undefined, body }
  const namedAt = LAST_RUN.ID + (body.length > LAST_RUN.ID ? body.readUInt16BE(LAST_RUN.ID_BYTES) : 0)
  const named = decodeNamed(body.subarray(namedAt))
  return { wait, lastRun: body.latin1Slice(LAST_RUN.ID, namedAt), ...named }
}

function decodeNamed(value: Buffer): Pick<StoredScheduled, 'name' | 'rule' | 'body'> {
  if (value[0] === NAMED.MARK && value.length > NAMED.NAME) {
    const ruleAt = NAMED.NAME + value.readUInt16BE(NAMED.NAME_BYTES)
    const fieldsAt = ruleAt + value.readUInt16BE(NAMED.RULE_BYTES)
    const rule = fieldsAt < value.length ? parseRule(value.latin1Slice(ruleAt, fieldsAt)) : undefined
    if (rule !== undefined || (fieldsAt === ruleAt && fieldsAt < value.length)) {
      return { name: value.subarray(NAMED.NAME, ruleAt), rule, body: value.subarray(fieldsAt) }
    }
  }
  throw new CorruptionError('a named schedule is malformed')
}

/** The lowest key above `key`. */
export function keyAfter(key: Buffer): Buffer {
  return Buffer.concat([key, Buffer.of(0)])
}

/** Up to the one that reaches `bytesMax`. @param dueMsMax for scheduled entries: none that is due later */
export function firstItems(items: Iterable<Item>, countMax: number, bytesMax: number, dueMsMax?: number): Item[] {
  const first: Item[] = []
  let bytes = 0
  for (const item of items) {
    if (dueMsMax !== undefined && dueMsOf(item.key) > dueMsMax) break
    bytes += item.value.length
    if (first.push(item) === countMax || bytes >= bytesMax) break
  }
  return first
}

/** The tree may change during the iteration. @param step called between batches */
export function* itemsIn(tree: ItemTree, step: () => void): Generator<Item> {
  for (let from: Buffer | undefined; ; step()) {
    const batch = firstItems(tree.from(from), BATCH_ITEMS, BATCH_BYTES)
    if (batch.length === 0) return
    from = keyAfter(batch.at(-1)!.key)
    yield* batch
  }
}
