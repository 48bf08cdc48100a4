// What a cluster node adds to replication: replicas identify themselves, and answer numbered confirmation rounds.

import { encodeFrame, FrameType } from './frames.js'
import type { JournalSender } from './journal-sender.js'

export interface ShardHooks {
  /** Keys may expire, and background work may write. */
  readonly writable: boolean
  /** The error reply to a client's write, if any. */
  readonly writeRefusal: string | undefined
  /** What this node sends its primary as `REPLCONF cluster`. */
  readonly membership: string
  /** Calls `open` if the replica belongs to this primary and epoch. @throws ReplyError */
  accept(membership: string, open: () => JournalSender): void
  /** A replica is about to tell its primary that it has the records up to `sequence`. */
  answering(sequence: number, round: Round): void
  /** On a replica: the whole in-sync set has the records up to `sequence`. */
  confirmedUpTo(sequence: number): void
  /** On a replica: its link was up, and the primary now refuses connections. */
  refused(): void
  /** A full sync has replaced the data files. */
  dataReplaced(): void
}

export interface Round {
  readonly number: number
  readonly confirmedSequence: number
}

const body = Buffer.alloc(16)

export function encodeRound({ number, confirmedSequence }: Round): Buffer {
  body.writeDoubleLE(number, 0)
  body.writeDoubleLE(confirmedSequence, 8)
  return encodeFrame(FrameType.Round, body)
}

export function decodeRound(bytes: Buffer): Round {
  return { number: bytes.readDoubleLE(0), confirmedSequence: bytes.readDoubleLE(8) }
}
