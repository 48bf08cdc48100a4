// Sorted sets in Redis' dumps: a listpack of members and scores in turn, lowest first (type 17), while small in Redis'
// eyes, else members with scores as doubles of eight bytes, low byte first, highest first (5).
// Older forms are read too: scores as text (3), and a ziplist (12).

import { formatDouble, readDouble } from '../base/numbers.js'
import { ZsetValue } from '../types/zset/zset-value.js'
import { ziplistToListpack } from './legacy-encodings.js'
import { isBoundaryLength, ListpackWriter, readListpack } from './listpack.js'
import { EmptyValueError, PayloadError } from './payload-error.js'
import type { RdbReader } from './rdb-reader.js'
import type { RdbWriter } from './rdb-writer.js'
import { filled } from './value-codec.js'
import type { Steps, ValueCodec } from './value-codec.js'

const ZSET = 3
const ZSET_2 = 5
const ZIPLIST = 12
const LISTPACK = 17

const SCORE_BYTES = 8
/** The default of zset-max-listpack-entries. */
const PACKED_MEMBERS_MAX = 128
/** Lengths of a text score that stand for a value. */
const SPECIAL_SCORES: Readonly<Record<number, number>> = { 253: NaN, 254: Infinity, 255: -Infinity }
/** What a member takes beside its bytes, about. */
const MEMBER_BYTES = 128

type Add = (member: string, score: number | undefined) => void

export const zsetCodec: ValueCodec = {
  type: 'zset',
  codes: [ZSET, ZSET_2, ZIPLIST, LISTPACK],

  write(writer, value) {
    const zset = value as ZsetValue
    // Redis packs a small set while loading it, and loses minus zero unless it is packed already.
    const isSmall = writer.key !== undefined && zset.count <= PACKED_MEMBERS_MAX
    const hasMinusZero = isSmall && zset.some((_, score) => Object.is(score, -0))
    const wantsListpack = zset.encoding === 'listpack' || hasMinusZero
    if (wantsListpack && !zset.some(member => isBoundaryLength(member.length))) return writeListpack(writer, zset)
    const score = Buffer.alloc(SCORE_BYTES)
    writer.type(ZSET_2)
    writer.length(zset.count)
    zset.eachDown((member, value) => {
      writer.string(member)
      score.writeDoubleLE(value)
      writer.raw(score)
    })
  },

  *read(reader, code, rows, packing) {
    const zset = ZsetValue.create(rows)
    const add: Add = (member, score) => {
      if (score === undefined || Number.isNaN(score)) throw new PayloadError('sorted set with a wrong score')
      if (zset.scoreOf(member) !== undefined) throw new PayloadError('sorted set with a member twice')
      reader.spend(member.length + MEMBER_BYTES)
      // Older releases kept minus zero in their packed encodings, which a listpack here cannot.
      const keepsSign = code !== ZSET && code !== ZSET_2 && Object.is(score, -0)
      zset.set(member, score, undefined, keepsSign ? { ...packing.zset, entriesMax: 0 } : packing.zset)
    }
    return yield* filled(zset, function* () {
      if (code === LISTPACK) readPacked(reader.string(), add)
      else if (code === ZIPLIST) readPacked(ziplistToListpack(reader.string()), add)
      else yield* readMembers(reader, code, add)
      if (zset.count === 0) throw new EmptyValueError('empty sorted set')
    })
  },
}

function writeListpack(writer: RdbWriter, zset: ZsetValue): void {
  const listpack = new ListpackWriter(writer)
  zset.each((member, score) => {
    listpack.string(member)
    listpack.string(formatDouble(score))
  })
  writer.type(LISTPACK)
  writer.string(listpack.done())
}

function readPacked(bytes: Buffer, add: Add): void {
  readListpack(bytes, listpack => {
    const member = listpack.text()
    listpack.next()
    const { integer } = listpack
    add(member, integer === undefined ? readDouble(bytes, listpack.from, listpack.to) : Number(integer))
  })
}

function* readMembers(reader: RdbReader, code: number, add: Add): Steps {
  for (let rest = reader.count(2); rest > 0; rest--) {
    const member = reader.text()
    add(member, code === ZSET ? readTextScore(reader) : reader.raw(SCORE_BYTES).readDoubleLE())
    reader.scatter()
    if (reader.shouldPause) yield
  }
}

function readTextScore(reader: RdbReader): number | undefined {
  const length = reader.u8()
  return SPECIAL_SCORES[length] ?? readDouble(reader.raw(length), 0, length)
}
