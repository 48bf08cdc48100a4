// The compact form of a sorted set: a varint count, then each member behind its length and its score as a double, in
// order. `listpack` is what Redis packs too and names so; `packed` is what Redis calls a skiplist already, kept
// together here because pages of its own would cost more.

import { assert } from '../../base/assert.js'
import { CorruptionError } from '../../base/errors.js'
import type { PackedRecord } from '../../storage/packed/packed-record.js'
import { ByteReader } from '../../storage/pages/byte-reader.js'
import { sizedBytes } from '../../storage/pages/length-prefix.js'
import {
  COLLECTION,
  compactBytesMax,
  compareSizedText,
  countOf,
  firstItemAt,
  formOf,
  isSizedText,
  NO_ITEMS,
  putSized,
  recordOf,
  setCount,
  setForm,
  sizedText,
  skipSized,
} from '../compact-record.js'
import { ZSET_FORM } from './scored-members.js'
import type { ScoredMembers, VisitMember } from './scored-members.js'

/** Members are searched one by one, which costs more than pages do beyond about this many. */
const COUNT_MAX = 128
const SCORE_BYTES = 8
/** Score and length around a member, for short ones. */
export const MEMBER_BYTES = 10
const ABSENT = -1

/** Reused: where each member lies. */
let places = new Uint32Array(COUNT_MAX)

type PackedForm = typeof ZSET_FORM.packed | typeof ZSET_FORM.listpack

export class PackedScores implements ScoredMembers {
  count: number

  constructor(readonly record: PackedRecord) {
    this.count = countOf(record)
  }

  static empty(form: PackedForm): PackedScores {
    return new PackedScores(recordOf(form, NO_ITEMS))
  }

  /** A copy of what encode() gave. @throws CorruptionError */
  static decode(form: PackedForm, bytes: Buffer, what: string): PackedScores {
    const reader = new ByteReader(bytes, what)
    const seen = new Set<string>()
    let before: { member: string; score: number } | undefined
    for (let left = reader.varint(); left > 0; left--) {
      const member = reader.sizedText()
      const score = reader.f64()
      if (score !== score) throw new CorruptionError(`${what} has a score that is no number`)
      if (seen.size === seen.add(member).size) throw new CorruptionError(`${what} names a member twice`)
      if (before !== undefined && (score < before.score || (score === before.score && member < before.member))) {
        throw new CorruptionError(`${what} has members out of order`)
      }
      before = { member, score }
    }
    reader.end()
    return new PackedScores(recordOf(form, bytes))
  }

  get form(): PackedForm {
    return formOf(this.record) as PackedForm
  }

  set form(form: PackedForm) {
    setForm(this.record, form)
  }

  get memoryBytes(): number {
    return this.record.length
  }

  /** True when it stays compact with another member of `bytes`. */
  hasRoom(bytes: number, bytesMax = 0): boolean {
    return this.count < COUNT_MAX && this.record.length + bytes + MEMBER_BYTES <= compactBytesMax(bytesMax)
  }

  scoreOf(member: string): number | undefined {
    const at = this.#find(member)
    return at === ABSENT ? undefined : this.#scoreAt(at)
  }

  set(member: string, score: number, old: number | undefined): void {
    const { record } = this
    // Redis packs whole numbers as integers, which have no minus zero.
    const kept = score === 0 && this.form === ZSET_FORM.listpack ? 0 : score
    if (old !== undefined) this.delete(member)
    const at = this.#placeOf(kept, member)
    const target = record.splice(at - record.at, 0, sizedBytes(member.length) + SCORE_BYTES)
    record.view.setFloat64(putSized(record.bytes, target, member), kept)
    setCount(record, ++this.count)
  }

  delete(member: string): void {
    const at = this.#find(member)
    this.#remove(at, skipMember(this.record.bytes, at), 1)
  }

  rankOf(member: string, score: number): number {
    return this.#countWhile(at => this.#isBefore(at, score, member))
  }

  countBelowScore(score: number, orEqual: boolean): number {
    return this.#countWhile(at => (orEqual ? this.#scoreAt(at) <= score : this.#scoreAt(at) < score))
  }

  countBelowMember(member: string, orEqual: boolean): number {
    return this.#countWhile(at => compareSizedText(this.record.bytes, at, member) < Number(orEqual))
  }

  each(from: number, to: number, visit: VisitMember): void {
    if (from >= to) return
    const { bytes } = this.record
    for (let i = from, at = this.#skip(firstItemAt(this.record), from); i < to; i++, at = skipMember(bytes, at)) {
      visit(sizedText(bytes, at), this.#scoreAt(at))
    }
  }

  eachDown(from: number, to: number, visit: VisitMember): void {
    if (from >= to) return
    const { bytes } = this.record
    const places: number[] = []
    for (let i = from, at = this.#skip(firstItemAt(this.record), from); i < to; i++, at = skipMember(bytes, at)) {
      places.push(at)
    }
    for (const at of places.reverse()) visit(sizedText(bytes, at), this.#scoreAt(at))
  }

  some(test: (member: string, score: number) => boolean): boolean {
    return this.#countWhile(at => !test(sizedText(this.record.bytes, at), this.#scoreAt(at))) < this.count
  }

  removeRange(from: number, to: number): void {
    if (from >= to) return
    const at = this.#skip(firstItemAt(this.record), from)
    this.#remove(at, this.#skip(at, to - from), to - from)
  }

  /** All of it: Redis takes no notice of COUNT here either. */
  scan(_cursor: number, _count: number, visit: VisitMember): number {
    this.each(0, this.count, visit)
    return 0
  }

  encode(): Buffer {
    return this.record.slice(COLLECTION.BODY)
  }

  /** Here and below, `at` is where a member lies in `record.bytes`. */
  #scoreAt(at: number): number {
    return this.record.view.getFloat64(skipSized(this.record.bytes, at))
  }

  #isBefore(at: number, score: number, member: string): boolean {
    const other = this.#scoreAt(at)
    return other < score || (other === score && compareSizedText(this.record.bytes, at, member) < 0)
  }

  /** Where such a member belongs. Members with one score often share a long prefix, so few are compared. */
  #placeOf(score: number, member: string): number {
    const { bytes } = this.record
    const { count } = this
    if (places.length <= count) places = new Uint32Array(2 * count)
    places[0] = firstItemAt(this.record)
    for (let i = 0; i < count; i++) places[i + 1] = skipMember(bytes, places[i])
    let [low, high] = [0, count]
    for (let middle = count - 1; low < high; middle = (low + high) >>> 1) {
      if (this.#isBefore(places[middle], score, member)) low = middle + 1
      else high = middle
    }
    return places[low]
  }

  #find(member: string): number {
    const { bytes } = this.record
    for (let i = 0, at = firstItemAt(this.record); i < this.count; i++, at = skipMember(bytes, at)) {
      if (isSizedText(bytes, at, member)) return at
    }
    return ABSENT
  }

  #countWhile(test: (at: number) => boolean): number {
    let count = 0
    for (let at = firstItemAt(this.record); count < this.count && test(at); at = skipMember(this.record.bytes, at)) {
      count++
    }
    return count
  }

  #skip(from: number, members: number): number {
    assert(members <= this.count, 'a rank lies within the sorted set')
    let at = from
    for (let i = 0; i < members; i++) at = skipMember(this.record.bytes, at)
    return at
  }

  #remove(from: number, to: number, members: number): void {
    this.record.splice(from - this.record.at, to - from, 0)
    setCount(this.record, (this.count -= members))
  }
}

function skipMember(bytes: Buffer, at: number): number {
  return skipSized(bytes, at) + SCORE_BYTES
}
