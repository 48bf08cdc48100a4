// A client's place in its mailbox, handed out as a signed token.
//
// offset  size  field
//      0     1  version: 1 if the known gap and the id are empty and left out, else 2
//      1     4  shard, big-endian
//      5     2  shard_epoch: the epoch the token was made for
//      7     8  last_applied_mailbox_seq
//     15     8  the known gap, or 0
//     23  0-16  the id of shard_epoch
//   last    32  HMAC-SHA-256 over a label, the user and the bytes before it
// As text base64url without padding. The user is signed but not carried: another user's token is a forgery.

import { createHmac, timingSafeEqual } from 'node:crypto'
import { isUint8Array } from 'node:util/types'
import { BadToken, Malformed } from './mailbox-error.js'
import { seqOf } from './mailbox-seq.js'
import type { MailboxSeq } from './mailbox-seq.js'

export interface Cursor {
  readonly shard: number
  readonly shardEpoch: number
  /** May be of an older epoch than shardEpoch while that is still being read. */
  readonly lastApplied: MailboxSeq
  /** The `id` of the boundary of shardEpoch. */
  readonly epochId?: string | undefined
  /** The client was told that events up to here may be gone, and reads those that are left. */
  readonly knownGap?: MailboxSeq | undefined
}

const AT = { VERSION: 0, SHARD: 1, EPOCH: 5, SEQ: 7, GAP: 15, ID: 23 } as const
const MAC_BYTES = 32
const KEY_BYTES_MIN = 16
const LABEL = 'millrace mailbox cursor\0'

export class CursorSigner {
  readonly #keys: readonly Buffer[]

  /** The first key signs, all of them verify: so keys are rotated. At least 16 bytes each. */
  constructor(keys: readonly Buffer[]) {
    if (isUint8Array(keys) || typeof keys === 'string') throw new Malformed('the keys of tokens come in an array')
    if (keys.length === 0 || keys.some(key => key.length < KEY_BYTES_MIN)) {
      throw new Malformed(`tokens need a key of at least ${KEY_BYTES_MIN} bytes`)
    }
    this.#keys = keys
  }

  sign(user: string, cursor: Cursor): string {
    const { epochId = '', knownGap = 0n, lastApplied } = cursor
    const gap = knownGap > lastApplied ? knownGap : 0n
    const version = epochId === '' && gap === 0n ? 1 : 2
    const body = Buffer.alloc(version === 1 ? AT.GAP : AT.ID + epochId.length / 2)
    body[AT.VERSION] = version
    body.writeUInt32BE(cursor.shard, AT.SHARD)
    body.writeUInt16BE(cursor.shardEpoch, AT.EPOCH)
    body.writeBigUInt64BE(lastApplied, AT.SEQ)
    if (version === 2) body.write(epochId, body.writeBigUInt64BE(gap, AT.GAP), 'hex')
    return Buffer.concat([body, macOf(this.#keys[0], user, body)]).toString('base64url')
  }

  /** @throws BadToken when it is forged, cut, lengthened, of another version, another user or signed elsewhere */
  verify(user: string, token: string): Cursor {
    if (typeof token !== 'string') throw new BadToken('a token is a string')
    const bytes = Buffer.from(token, 'base64url')
    // One token has one spelling: decoders forgive padding, other alphabets and stray bits.
    if (bytes.length < AT.GAP + MAC_BYTES || bytes.toString('base64url') !== token) {
      throw new BadToken('the token is not a cursor of this service')
    }
    const [body, mac] = [bytes.subarray(0, -MAC_BYTES), bytes.subarray(-MAC_BYTES)]
    if (!this.#keys.some(key => timingSafeEqual(macOf(key, user, body), mac))) {
      throw new BadToken('the token was not signed here for this user')
    }
    const version = body.length < AT.ID ? 1 : 2
    if (body[AT.VERSION] !== version) throw new BadToken(`the token has version ${body[AT.VERSION]}, not ${version}`)
    const gap = version === 1 ? 0n : body.readBigUInt64BE(AT.GAP)
    return {
      shard: body.readUInt32BE(AT.SHARD),
      shardEpoch: body.readUInt16BE(AT.EPOCH),
      lastApplied: seqOf(body.readBigUInt64BE(AT.SEQ)),
      ...(body.length > AT.ID && { epochId: body.toString('hex', AT.ID) }),
      ...(gap > 0n && { knownGap: seqOf(gap) }),
    }
  }
}

function macOf(key: Buffer, user: string, body: Buffer): Buffer {
  if (typeof user !== 'string' && !isUint8Array(user)) throw new Malformed('a user is named by a string')
  const name = Buffer.from(user)
  const length = Buffer.alloc(4)
  length.writeUInt32BE(name.length)
  return createHmac('sha256', key).update(LABEL).update(length).update(name).update(body).digest()
}
