// Refuses a command that would leave too little memory to store the open journal record. Nothing of a script or
// transaction can be written or unloaded before it ends, and then the journal and a checkpoint need memory too.
//
// Measuring the process is costly. So a cheap sum tells how much the record has grown, and the process is measured only
// when that has taken a part of what was spare at the last measurement.

import { ReplyError, replyErrors } from '../base/errors.js'
import { promiseMemory, spareHeap, spareMemory, UNCHECKED_BYTES } from '../base/working-memory.js'
import type { Rows } from '../storage/rows.js'
import type { EffectSink } from '../storage/wal/effects.js'

/** The sum leaves out garbage, so real growth may be several times as large. */
const CHECKS_PER_SPARE = 8
/** What each command counts as, so that growth which the sum does not show is measured too. */
const COMMAND_BYTES = 2048
/** New data is in memory twice: in its pages, and in the checkpoint's transaction. */
const OUTPUT_COPIES = 2
/** A queued write also goes to the journal, and its pages may be partly filled. */
const QUEUED_COPIES = 4

export class RecordMemory {
  /** What Lua held at a script's last call. */
  luaBytes = 0
  /** The sum at which the next measurement is due; 0 before the record's first command. */
  #dueAt = 0
  /** A refusal that smaller commands would get as well. It lasts until end(). */
  #isExhausted = false
  #hasMeasured = false
  #commands = 0

  constructor(
    private readonly rows: Rows,
    private readonly sink: EffectSink,
  ) {}

  /** Before a command of a script or transaction journals `journalBytes`, and stores `outputBytes` besides. */
  admits(journalBytes: number, outputBytes: number): boolean {
    const sum = ++this.#commands * COMMAND_BYTES + (this.rows.usedBytes ?? 0) + this.luaBytes
    if (this.#dueAt === 0) this.#dueAt = sum + UNCHECKED_BYTES
    if (sum + journalBytes + outputBytes < this.#dueAt) return !this.#isExhausted
    if (this.#isExhausted) return false
    this.#hasMeasured = true
    const storingBytes = this.#storingBytes(UNCHECKED_BYTES)
    promiseMemory(storingBytes)
    const [spare, heap] = [spareMemory(), spareHeap()]
    this.#isExhausted = spare < 0 || heap < 0
    const addedBytes = journalBytes + outputBytes
    const left =
      spare - OUTPUT_COPIES * addedBytes - (this.#storingBytes(UNCHECKED_BYTES + journalBytes) - storingBytes)
    if (left < 0 || this.#isExhausted) return false
    let stride = Math.min(left, heap) / CHECKS_PER_SPARE
    const freeBytes = (this.sink.freeBytes ?? Infinity) - journalBytes
    // The journal's buffer doubles, so it can take much at once.
    if ((this.sink.growthFor?.(journalBytes + stride) ?? 0) > left / 4) stride = Math.min(stride, freeBytes)
    this.#dueAt = sum + addedBytes + Math.max(stride, UNCHECKED_BYTES)
    return true
  }

  /** Before a command that is a record by itself stores `bytes`. @throws ReplyError OOM */
  requireOutput(bytes: number): void {
    if (bytes > UNCHECKED_BYTES) this.#require(OUTPUT_COPIES * bytes)
  }

  /** Before a transaction whose writes have `bytes`, for which it makes room in the journal. @throws ReplyError */
  requireQueued(bytes: number, indexBytes: number): void {
    if (bytes <= UNCHECKED_BYTES) return
    this.#require(QUEUED_COPIES * (bytes + indexBytes))
    this.sink.reserve?.(bytes + UNCHECKED_BYTES)
  }

  /** The script or transaction has ended. */
  end(): void {
    this.#dueAt = this.#commands = 0
    if (!this.#hasMeasured) return
    this.#hasMeasured = this.#isExhausted = false
    promiseMemory(0)
  }

  #require(bytes: number): void {
    if (bytes + this.#storingBytes(0) > spareMemory()) throw new ReplyError(replyErrors.noMemory)
  }

  /** What is yet to be allocated to store the present changes, if `journalBytes` more are journaled. */
  #storingBytes(journalBytes: number): number {
    return (this.rows.checkpointBytes ?? 0) + (this.sink.growthFor?.(journalBytes) ?? 0)
  }
}
