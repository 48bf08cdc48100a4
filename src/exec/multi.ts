// The commands a client queues between MULTI and EXEC. Each is checked when it is queued; they run at EXEC, see
// executor.

import { isAllocationFailure } from '../base/allocation.js'
import { replyErrors } from '../base/errors.js'
import { entriesFit } from '../base/working-memory.js'
import type { CommandEntry } from '../commands/table/table.js'
import type { Request } from '../resp/request.js'
import { Flag } from '../commands/table/spec.js'
import { EFFECTS_BYTES_MAX, EFFECTS_TOO_LARGE } from '../storage/wal/journal-record.js'

export interface QueuedCommand {
  readonly command: CommandEntry
  readonly request: Request
}

export class TransactionQueue {
  readonly commands: QueuedCommand[] = []
  /** Flags of all queued commands together. */
  flags = 0
  /** Bytes of the queued requests. */
  bytes = 0
  /** What they may store in indexes besides. */
  indexBytes = 0
  /** A command was refused when it was to be queued: EXEC runs nothing. */
  aborted = false
  /** EXEC has begun. */
  isRunning = false
  /** Estimated size of the queued writes in the journal, where they must fit one record. */
  effectBytes = 0

  /**
   * @param request copied: it outlives the connection's buffer
   * @param flags those of the row, or of the script that it runs
   * @returns why it cannot be queued; undefined when it is
   */
  add(command: CommandEntry, request: Request, flags = command.flags): string | undefined {
    if (!entriesFit(this.commands.length, 1)) return replyErrors.noMemory
    if ((command.flags & Flag.Write) !== 0) this.effectBytes += request.to - request.from + 64
    if (this.effectBytes > EFFECTS_BYTES_MAX) return EFFECTS_TOO_LARGE
    let copy: Request
    try {
      copy = request.detach()
    } catch (error) {
      if (isAllocationFailure(error)) return replyErrors.noMemory
      throw error
    }
    this.commands.push({ command, request: copy })
    this.flags |= flags
    this.bytes += copy.to - copy.from
    this.indexBytes += command.indexCopies * (copy.to - copy.from)
    return undefined
  }
}
