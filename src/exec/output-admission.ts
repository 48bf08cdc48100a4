// Admits the writes whose size is known only while they run: those that store more than their request, and those of a
// script. Output counts as if a request had brought it, which leaves it twice its size for partly filled pages.

import { ReplyError } from '../base/errors.js'
import type { Server } from '../commands/table/server.js'
import type { CommandEntry } from '../commands/table/table.js'
import type { Request } from '../resp/request.js'
import type { Rows } from '../storage/rows.js'
import { requestBytes } from './disk-admission.js'

export class OutputAdmission {
  /** Until it is set, begin() and settle() have nothing to do. */
  isUsed = false
  /** The requests that the running transaction has yet to run. They are admitted already. */
  queuedBytes = 0
  /** Why a write was refused since the start of the outermost command. */
  refusal: string | undefined = undefined
  readonly #server: Server
  readonly #rows: Rows
  /** The running command's output. It counts only on success, because the command may be retried. */
  #plannedBytes = 0
  /** The output of the earlier commands of the running script or transaction. */
  #groupBytes = 0
  /** What the running command, script or transaction has stored in indexes. */
  #indexBytes = 0

  constructor(server: Server, rows: Rows) {
    this.#server = server
    this.#rows = rows
  }

  begin(): void {
    this.#plannedBytes = 0
  }

  /** @throws ReplyError when `bytes` in the store and `journalBytes` in the journal do not fit */
  reserve(bytes: number, journalBytes: number, mayOverdraw: boolean): void {
    this.isUsed = true
    // Half of the space that is kept for a journal record is the store's, and is not counted again.
    this.#plannedBytes = Math.max(Math.ceil(bytes - journalBytes / 2), 0)
    const refusal = mayOverdraw
      ? this.overdraftRefusal(journalBytes)
      : this.#server.durability.disk.refusal('growth', journalBytes + this.queuedBytes + this.#plannedBytes)
    if (refusal === undefined) return
    this.refusal = refusal
    throw new ReplyError(refusal)
  }

  /** Why the running script or transaction may not add `journalBytes`, although it would be left half done. */
  overdraftRefusal(journalBytes: number): string | undefined {
    this.isUsed = true
    const outputBytes = this.#groupBytes + this.#plannedBytes
    const bytes = journalBytes + this.queuedBytes + this.#indexBytes
    const refusal = this.#server.durability.disk.refusal('overdraft', bytes, outputBytes)
    this.refusal ??= refusal
    return refusal
  }

  /** After a command has run. Its index copies were admitted with it, and now count against later writes. */
  countIndexCopies({ indexCopies }: CommandEntry, request: Request): void {
    this.isUsed = true
    this.#indexBytes += indexCopies * requestBytes(request)
  }

  settle(failed: boolean, isOutermost: boolean): void {
    if (!failed) this.#groupBytes += this.#plannedBytes
    this.#plannedBytes = 0
    if (!isOutermost) return
    const bytes = this.#groupBytes + this.#indexBytes
    if (bytes > 0) this.#rows.noteOutput?.(bytes)
    this.#groupBytes = this.#indexBytes = this.queuedBytes = 0
    this.refusal = undefined
    this.isUsed = false
  }
}
