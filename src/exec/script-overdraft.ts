// A script that has written may finish although the disk or the key directory is full, so that nothing is left half
// done. Scripts that have drawn on that allowance are refused at their first write once it runs short.
// output-admission.ts limits what a single run may add to the disk.

import { DiskLevel } from '../base/disk-headroom.js'
import type { Server } from '../commands/table/server.js'
import type { CommandEntry } from '../commands/table/table.js'
import type { Request } from '../resp/request.js'
import { growthRefusal, requestBytes, storedBytes } from './disk-admission.js'
import { newKeyBytes, newKeyRefusal, NO_ROOM_FOR_KEYS } from './key-admission.js'

/** How far scripts may grow a full key directory. It runs short at half of this. */
const DIRECTORY_OVERDRAFT_BYTES = 8 * 1024 * 1024

/** The running script. */
export interface ScriptRun {
  /** Identifies it across its runs. */
  script: object
  /** Its ScriptFlag bits; undefined without a shebang. */
  flags: number | undefined
  readOnly: boolean
  /** Memory was short when it began. */
  outOfMemory: boolean
  /** It has called a write command. */
  wrote: boolean
  /** See Scripts. */
  mayCallAll: boolean
}

export class ScriptOverdraft {
  readonly #onDisk = new WeakSet<object>()
  readonly #onDirectory = new WeakSet<object>()

  /** @param allowsOom such a script may go on until the reserve is overdrawn */
  diskRefusal(
    { durability }: Server,
    run: ScriptRun,
    command: CommandEntry,
    request: Request,
    allowsOom: boolean,
  ): string | undefined {
    const refusal = growthRefusal(durability, command, storedBytes(command, request))
    if (!run.wrote) {
      const { level, volumeLevel } = durability.disk.headroom
      const isShort = allowsOom ? volumeLevel >= DiskLevel.Spent : level >= DiskLevel.Exhausted
      if (isShort && this.#onDisk.has(run.script)) return durability.disk.refusal('growth', 0)
      if (!allowsOom) return refusal
      // The disk is measured only now and then, so the journal limits how far such scripts overshoot meanwhile.
      const mayRefuse = refusal !== undefined && !isShort
      const isOverdrawn = volumeLevel >= DiskLevel.Overdrawn
      if (mayRefuse && (isOverdrawn || durability.disk.refusal('move', requestBytes(request)) !== undefined))
        return refusal
    }
    if (refusal !== undefined) this.#onDisk.add(run.script)
    return undefined
  }

  newKeyRefusal(
    { keyspace }: Server,
    run: ScriptRun,
    database: number,
    command: CommandEntry,
    request: Request,
  ): string | undefined {
    const refusal = newKeyRefusal(keyspace, database, command, request)
    const { overdraftBytes } = keyspace.directoryMemory
    if (!run.wrote) {
      const isShort = overdraftBytes > DIRECTORY_OVERDRAFT_BYTES / 2
      return isShort && this.#onDirectory.has(run.script) ? NO_ROOM_FOR_KEYS : refusal
    }
    if (refusal === undefined) return undefined
    this.#onDirectory.add(run.script)
    const fits = overdraftBytes + newKeyBytes(keyspace, database, command, request) <= DIRECTORY_OVERDRAFT_BYTES
    return fits ? undefined : refusal
  }
}
