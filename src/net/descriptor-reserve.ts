// Keeps clients from taking the file descriptors that the journal, the store and their threads need.

import type { Log } from '../base/log.js'
import { openFilesLimit } from '../base/process-limits.js'
import type { Config } from '../config/config.js'

/** Descriptors that `maxclients` leaves to the server. Twice Redis' 32: Node and its threads hold about 30. */
export const RESERVED_DESCRIPTORS = 64
/** The highest descriptor numbers, which no client gets however many the rest of the process holds. */
const SPARE_DESCRIPTORS = 16

/** Lowers `maxclients` to what the open-files limit allows, and makes CONFIG SET refuse more. */
export function limitMaxClients(config: Config, log: Log): void {
  const allowed = (): number => Math.max(openFilesLimit() - RESERVED_DESCRIPTORS, 1)
  const wanted = config.values.maxclients
  let accepted = Math.min(wanted, allowed())
  if (accepted < wanted) {
    config.set([['maxclients', String(accepted)]])
    log.warning(
      `maxclients has been reduced from ${wanted} to ${accepted}: the process may open ${openFilesLimit()} files. ` +
        `Raise 'ulimit -n' to ${wanted + RESERVED_DESCRIPTORS} to serve ${wanted} clients.`,
    )
  }
  config.onChange('maxclients', clients => {
    // A refused CONFIG SET calls this again with the previous value, which must pass.
    if (clients > accepted && clients > allowed()) {
      throw new Error(
        `The operating system is not able to handle the specified number of clients, try with ${allowed()}`,
      )
    }
    accepted = Math.max(accepted, clients)
  })
}

/** Covers what `maxclients` cannot count: the files of a program that embeds the server. */
export class DescriptorReserve {
  #limit = openFilesLimit()

  /** The kernel hands out the lowest free number, so a high one means that few are left. */
  includes(fd: number): boolean {
    if (fd < this.#limit - SPARE_DESCRIPTORS) return false
    // The limit may have been raised. Reading it fails when no descriptor is left.
    const limit = openFilesLimit()
    if (limit !== Infinity) this.#limit = limit
    return fd >= this.#limit - SPARE_DESCRIPTORS
  }
}
