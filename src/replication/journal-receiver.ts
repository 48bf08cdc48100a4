// Follows a Millrace primary: installs its checkpoint and applies its records under their own sequence numbers and
// epochs, so that any two servers of a group can later find what they have in common.

import { join } from 'node:path'
import type { Mutable } from 'millrace-shared/mutable'
import { assert } from '../base/assert.js'
import { viewCommand } from '../recovery/replay.js'
import { Request } from '../resp/request.js'
import { parseOne } from '../resp/request-parser.js'
import { DATA_FILE } from '../storage/lmdb/store-files.js'
import { continues } from '../storage/wal/history.js'
import type { Epoch } from '../storage/wal/history.js'
import { recordBytesAt } from '../storage/wal/journal-record.js'
import { decodeSegmentHeader } from '../storage/wal/journal-segment.js'
import { RecordReader } from '../storage/wal/record-reader.js'
import type { Applier } from './applier.js'
import { CHUNK_BYTES, FrameType, readFrame } from './frames.js'
import type { LinkSocket } from './link-socket.js'
import type { ReplicationParts } from './parts.js'
import { epochName, positionIn } from './position.js'
import type { JournalPosition } from './position.js'
import { fullSync, receiveFile } from './receiver.js'
import type { Receiver, ReceiverHost } from './receiver.js'
import { decodeRound } from './shard-hooks.js'
import { verifyCopy } from './verify-copy.js'

const [DIGIT_ZERO, LETTER_C, LOWER_CASE] = [0x30, 0x63, 0x20]

export class JournalReceiver implements Receiver {
  readonly #parts: ReplicationParts
  readonly #request = new Request()
  /** The journal's own, until a client writes to this replica. */
  readonly position: JournalPosition
  #isForgotten = false
  #epoch: (Epoch & { readonly name: string }) | undefined
  /** The frame of records that is being applied. */
  #frame: RecordReader | undefined
  /** A record that continues in the next frame. */
  #partial: { readonly bytes: Buffer; filled: number } | undefined

  /** Its current record is applied once the applier has prepared it. */
  #waiting: RecordReader | undefined

  constructor(parts: ReplicationParts) {
    this.#parts = parts
    this.position = positionIn(parts.dataset.store.sink.journal)
  }

  get id(): string {
    return this.#isForgotten ? '?' : this.position.id
  }

  get offset(): number {
    return this.position.sequence - 1
  }

  get readOffset(): number {
    let { offset } = this
    if (this.#frame === undefined || this.#partial !== undefined) return offset
    for (let { bytes, at } = this.#frame, length; (length = recordBytesAt(bytes, at)) > 0; at += length) offset++
    return this.#waiting === undefined ? offset : offset + 1
  }

  forget(): void {
    this.#isForgotten = true
  }

  async follow(host: ReceiverHost, reply: string): Promise<never> {
    const [, fileBytes, holeBytes = 0] = /^\+CHECKPOINT (\d{1,15})(?: (\d{1,15}))?$/.exec(reply) ?? []
    if (fileBytes !== undefined) await this.#copyCheckpoint(host, Number(fileBytes), Number(holeBytes))
    else if (reply !== '+CONTINUE' || this.id === '?') throw new Error(`unexpected reply to PSYNC: ${reply}`)
    this.#epoch = this.#partial = this.#frame = this.#waiting = undefined
    const applier = host.beginStreaming()
    for (;;) {
      const { type, body } = await readFrame(host.socket)
      if (type === FrameType.Records) await this.#applyFrame(applier, body)
      else if (type === FrameType.Round) host.answer(decodeRound(body))
      else if (type === FrameType.Epoch) this.#enterEpoch(body)
      else if (type === FrameType.Sync) host.acknowledge(true)
      else if (type === FrameType.Ping) {
        this.#parts.dataset.retentionPause.set(body.length > 0)
        host.acknowledge(false)
      } else if (type === FrameType.Message && viewCommand(this.#request, body)) {
        await applier.run(() => {
          applier.publish(this.#request)
          return false
        })
      } else throw new Error(`unexpected frame of type ${type}`)
    }
  }

  async #copyCheckpoint(
    this: Mutable<JournalReceiver>,
    host: ReceiverHost,
    fileBytes: number,
    holeBytes: number,
  ): Promise<void> {
    const { config, dataset } = this.#parts
    const installed = (): void => {
      this.position = positionIn(dataset.store.sink.journal)
      this.#isForgotten = false
    }
    await fullSync(host, config.values.dir, installed, async ({ store }) => {
      const path = join(store, DATA_FILE)
      await receiveFile(host, path, fileBytes, fileChunks(host.socket, fileBytes), holeBytes)
      await verifyCopy(this.#parts, store, host.socket.signal)
    })
  }

  #enterEpoch(header: Buffer): void {
    const epoch = decodeSegmentHeader(header)?.epoch
    if (epoch === undefined || this.#partial !== undefined) throw new Error('an epoch frame is malformed')
    this.#epoch = { ...epoch, name: epochName(epoch) }
  }

  #applyFrame(applier: Applier, body: Buffer): Promise<void> {
    const frame = (this.#frame = new RecordReader(body))
    return applier.run(() => {
      if (this.#waiting !== undefined) this.#applyRecord(applier, this.#waiting)
      else if (this.#partial === undefined && frame.at + frame.nextBytes <= body.length)
        this.#takeRecord(applier, frame)
      else this.#assembleRecord(applier, frame)
      return frame.at < body.length || this.#waiting !== undefined
    })
  }

  #assembleRecord(applier: Applier, frame: RecordReader): void {
    const partial = (this.#partial ??= { bytes: Buffer.allocUnsafe(frame.nextBytes), filled: 0 })
    const copied = frame.bytes.copy(partial.bytes, partial.filled, frame.at)
    frame.at += copied
    if ((partial.filled += copied) < partial.bytes.length) return
    this.#partial = undefined
    this.#takeRecord(applier, new RecordReader(partial.bytes))
  }

  #takeRecord(applier: Applier, record: RecordReader): void {
    const { sequence } = this.position
    if (!record.nextRecord() || record.sequence !== sequence) throw new Error(`record ${sequence} is corrupt`)
    const { bytes, to: start } = record
    while (record.nextEffect()) {
      const { from, to } = record
      if (!mayBeCopy(bytes, from) || parseOne(bytes, from, this.#request, to) !== to) continue
      if (applier.prepare(record.database, this.#request)) this.#waiting = record
    }
    record.to = start
    if (this.#waiting === undefined) this.#applyRecord(applier, record)
  }

  #applyRecord(applier: Applier, record: RecordReader): void {
    const { journal } = this.#parts.dataset.store.sink
    const position = this.position
    const epoch = this.#epoch
    this.#waiting = undefined
    const isCopy = journal.nextSequence === record.sequence
    if (
      epoch === undefined ||
      (isCopy && epoch !== journal.epoch && !continues(journal.history, epoch, record.sequence))
    ) {
      throw new Error(`record ${record.sequence} belongs to another history`)
    }
    applier.begin(record.nowMs, isCopy ? epoch : undefined)
    while (record.nextEffect()) {
      const { bytes, from, to } = record
      if (parseOne(bytes, from, this.#request, to) !== to) throw new Error(`record ${record.sequence} holds no command`)
      applier.effect(record.database, this.#request)
    }
    applier.end()
    assert(!isCopy || journal.nextSequence === position.sequence + 1, 'a copied record keeps its sequence number')
    position.id = epoch.name
    position.sequence++
  }
}

/** Spares most effects a second parse. The first byte of a name of four follows `*<count>\r\n$4\r\n`. */
function mayBeCopy(bytes: Buffer, from: number): boolean {
  let at = from + 2
  while (bytes[at] >= DIGIT_ZERO) at++
  return (bytes[at + '\r\n$4\r\n'.length] | LOWER_CASE) === LETTER_C
}

async function* fileChunks(socket: LinkSocket, fileBytes: number): AsyncGenerator<Buffer, void, undefined> {
  const hole = Buffer.alloc(CHUNK_BYTES)
  for (let left = fileBytes; left > 0;) {
    const { type, body } = await readFrame(socket)
    const chunk = type === FrameType.File ? body : type === FrameType.Hole ? hole : undefined
    if (chunk === undefined || chunk.length > left) throw new Error('the checkpoint is not of the announced length')
    left -= chunk.length
    yield chunk
  }
}
