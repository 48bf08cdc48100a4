// How MQSTORE and MQFETCH read a storage and its clock, and their writes, which are journaled as the commands that the
// scripts in client/lua/queue call. docs/format/queue.md describes the keys.
//
// Both commands serve the common case of their script. Otherwise they reply with null or an error before any change,
// and the library runs the script, unless a page is corrupt.

import { requestOf } from '../../resp/request.js'
import type { HashValue } from '../../types/hash/hash-value.js'
import type { Content } from '../../types/hashed/fields.js'
import type { ZsetValue } from '../../types/zset/zset-value.js'
import { hashToWrite } from '../hash/hash-store.js'
import { setFields } from '../shared/set-fields.js'
import type { CommandContext } from '../table/context.js'
import { createZset, zsetLimits, zsetToWrite } from '../zset/zset-store.js'
import type { Key } from './arguments.js'

/** What a message adds to the effects on one hash and one sorted set, apart from its body. */
export const MESSAGE_FRAMING_BYTES = 192
/** Each message of a batch takes a microsecond, so the storage's clock may lead by this much without a clock step. */
const STEP_US = 100_000
const WHOLE_NUMBER = /^(?:0|[1-9]\d*)$/
/** Leaves room to count on without losing precision. */
const NUMBER_MAX = Number.MAX_SAFE_INTEGER - 2 ** 32

/** Undefined unless the text is a number as the library writes it. */
export function wholeNumber(text: string | undefined): number | undefined {
  return text !== undefined && WHOLE_NUMBER.test(text) ? countable(Number(text)) : undefined
}

export function countable(value: number | bigint | undefined): number | undefined {
  return typeof value === 'number' && value >= 0 && value <= NUMBER_MAX ? value : undefined
}

export interface StorageTime {
  /** Unix microseconds, later than any time that the storage has given. */
  readonly nowUs: number
  /** A new value for the field `behind`, which the caller must write with writeBehind(). */
  readonly behind: string | undefined
}

/** The reads and writes of one command. */
export class StorageAccess {
  constructor(readonly ctx: CommandContext) {}

  hash(key: Key): HashValue | undefined {
    return hashToWrite(this.ctx, this.ctx.db.expect(key))
  }

  zset(key: Key): ZsetValue | undefined {
    return zsetToWrite(this.ctx, this.ctx.db.expect(key))
  }

  field(key: Key, field: string): string | undefined {
    const value = this.hash(key)?.get(field)
    return typeof value === 'object' ? value.latin1Slice() : value
  }

  /** Whether the user could make this call from a script, so that the commands grant nothing that an ACL withholds. */
  mayCall(command: string, key: string): boolean {
    const { account } = this.ctx.session
    if (account.unrestricted) return true
    return account.check(this.ctx.server.table.byName(command)!, requestOf([command, key, '0'])) === undefined
  }

  /** As timeAfter() in client/lua/queue/_clock.lua. Undefined if the storage is gone or its clock is damaged. */
  readClock(meta: Key): StorageTime | undefined {
    const lastUs = wholeNumber(this.field(meta, 'clock'))
    const behind = this.field(meta, 'behind')
    const behindUs = behind === undefined ? 0 : wholeNumber(behind)
    if (lastUs === undefined || behindUs === undefined) return undefined
    const serverUs = Math.floor(this.ctx.server.clock.nowUs())
    const leastUs = lastUs + 1
    if (serverUs >= leastUs - STEP_US)
      return { nowUs: Math.max(serverUs, leastUs), behind: behindUs > 0 ? '0' : undefined }
    if (serverUs + behindUs < leastUs - STEP_US) return { nowUs: leastUs, behind: String(leastUs - serverUs) }
    return { nowUs: Math.max(serverUs + behindUs, leastUs), behind: undefined }
  }

  writeBehind(meta: Key, { behind }: StorageTime): void {
    if (behind !== undefined) this.setFields(meta, ['behind'], [behind])
  }

  /** If corruption interrupts a write, only its key is quarantined, and not all keys of the request. */
  setFields(named: Key, fields: string[], values: readonly Content[]): void {
    const { ctx } = this
    const key = ctx.db.expect(named)
    ctx.db.fenced(key, () => setFields(ctx, key, fields, values))
  }

  /** As setFields(), for a sorted set. */
  setScores(named: Key, members: string[], scores: readonly number[]): void {
    const { ctx } = this
    const key = ctx.db.expect(named)
    ctx.db.fenced(key, () => {
      const zset = zsetToWrite(ctx, key) ?? createZset(ctx, key)
      const limits = zsetLimits(ctx)
      const words: (string | number)[] = []
      for (let i = 0; i < members.length; i++) {
        const old = zset.scoreOf(members[i])
        if (old !== scores[i]) zset.set(members[i], scores[i], old, limits)
        words.push(scores[i], members[i])
      }
      ctx.effect('ZADD', key, words)
    })
    ctx.signalModified(key)
    ctx.notify('z', 'zadd', key)
  }
}
