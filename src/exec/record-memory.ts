// Refuses a command that would leave too little memory to store the open journal record. Nothing of a script or
// transaction can be written or unloaded before it ends, and then the journal and a checkpoint need memory too.
//
// Measuring the process is costly. So a cheap sum tells how much the record has grown, and the process is measured only
// when that has taken a part of what was spare at the last measurement.

import { ReplyError, replyErrors } from '../base/errors.js'
import { availableMemory } from '../base/process-limits.js'
import { freeHeap, promiseMemory, RESERVE_BYTES, UNCHECKED_BYTES } from '../base/working-memory.js'
import type { Rows } from '../storage/rows.js'
import type { EffectSink } from '../storage/wal/effects.js'

/** The sum leaves out garbage, so real growth may be several times as large. */
const CHECKS_PER_SPARE = 8
/** Commands and reads bring the next measurement nearer by this much, for growth that the sum does not show. */
const COMMAND_BYTES = 2 << 10
const READ_BYTES = 16 << 10
/** New data is in memory twice: in its pages, and in the checkpoint's transaction. */
const OUTPUT_COPIES = 2
/** A queued write also goes to the journal, and its pages may be partly filled. */
const QUEUED_COPIES = 4
/**
 * For the checkpoint and the reserve, a record must leave at most this multiple of its own growth. Memory that is free
 * for reuse counts as taken, so a busy server seems nearly full, and would otherwise refuse small scripts.
 */
const MARGIN_PER_BYTE = 1.5

export class RecordMemory {
  /** What Lua held at a script's last call. */
  luaBytes = 0
  /** Of the running script or transaction. */
  #commands = 0
  /** What was held before its first command. */
  #startBytes = 0
  /** The sum at which the next measurement is due. */
  #dueAt = 0
  /** A refusal that smaller commands would get as well. It lasts until end(). */
  #isExhausted = false

  constructor(
    private readonly rows: Rows,
    private readonly sink: EffectSink,
  ) {}

  /**
   * Before a command of a script or transaction journals `journalBytes`, and stores `outputBytes` besides. Also before
   * each piece of a value that one command builds.
   */
  admits(journalBytes: number, outputBytes: number): boolean {
    if (this.#isExhausted) return false
    const heldBytes = (this.rows.usedBytes ?? 0) + this.luaBytes
    const sum = heldBytes + this.#commands * COMMAND_BYTES + this.rows.attempt.reads.count * READ_BYTES
    if (this.#commands++ === 0) {
      this.#startBytes = heldBytes
      this.#dueAt = sum + UNCHECKED_BYTES
    }
    if (sum + journalBytes + outputBytes < this.#dueAt) return true
    const stride = this.#measure(Math.max(heldBytes - this.#startBytes, 0), journalBytes, outputBytes)
    if (stride !== undefined) this.#dueAt = sum + journalBytes + outputBytes + Math.max(stride, UNCHECKED_BYTES)
    return stride !== undefined
  }

  /** Before a command that is a record by itself stores `bytes`. @throws ReplyError OOM */
  requireOutput(bytes: number): void {
    if (bytes > UNCHECKED_BYTES) this.#require(bytes, OUTPUT_COPIES)
  }

  /** Before a transaction whose writes have `bytes`, for which it makes room in the journal. @throws ReplyError */
  requireQueued(bytes: number, indexBytes: number): void {
    if (bytes <= UNCHECKED_BYTES) return
    this.#require(bytes + indexBytes, QUEUED_COPIES)
    this.sink.reserve?.(bytes + UNCHECKED_BYTES)
  }

  /** The script, transaction or value has ended. */
  end(): void {
    this.#commands = 0
    this.#isExhausted = false
    promiseMemory(0)
  }

  /** Returns how far the sum may grow before the next measurement; undefined if the command does not fit. */
  #measure(grownBytes: number, journalBytes: number, outputBytes: number): number | undefined {
    const available = availableMemory()
    const margin = this.#margin(grownBytes, 0)
    const heapLeft = freeHeap() - Math.min(grownBytes + UNCHECKED_BYTES, RESERVE_BYTES)
    promiseMemory(Math.max(margin - RESERVE_BYTES, 0))
    this.#isExhausted = available < margin || heapLeft < 0
    const addedBytes = journalBytes + outputBytes
    const left = available - OUTPUT_COPIES * addedBytes - this.#margin(grownBytes + addedBytes, journalBytes)
    if (this.#isExhausted || left < 0) return undefined
    const stride = Math.min(left, heapLeft) / CHECKS_PER_SPARE
    // The journal's buffer doubles, so it can take much at once.
    const mayJump = (this.sink.growthFor?.(journalBytes + stride) ?? 0) > left / 4
    return mayJump ? Math.min(stride, (this.sink.freeBytes ?? Infinity) - journalBytes) : stride
  }

  #require(bytes: number, copies: number): void {
    if (copies * bytes + this.#margin(bytes, 0) > availableMemory()) throw new ReplyError(replyErrors.noMemory)
  }

  /** What must stay free to store a record that has grown by `grownBytes`, and journals `journalBytes` more. */
  #margin(grownBytes: number, journalBytes: number): number {
    const journalGrowth = this.sink.growthFor?.(journalBytes + UNCHECKED_BYTES) ?? 0
    const { transactionBytes = 0, writerStartBytes = 0 } = this.rows
    const estimated = Math.min(transactionBytes + RESERVE_BYTES, MARGIN_PER_BYTE * (grownBytes + UNCHECKED_BYTES))
    return journalGrowth + writerStartBytes + estimated
  }
}
