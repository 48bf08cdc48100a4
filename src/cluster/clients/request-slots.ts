// Finds the slot that a request addresses through its keys or shard channels.

import { hashSlotOfBytes } from 'millrace-shared/hash-slot'
import { ReplyError } from '../../base/errors.js'
import type { KeySpec } from '../../commands/table/spec.js'
import { keysOf } from '../../commands/table/table.js'
import type { CommandTable, CommandEntry } from '../../commands/table/table.js'
import type { Request } from '../../resp/request.js'

/** Results that are not slots. */
export const NO_KEYS = -1
export const SEVERAL_SLOTS = -2
const KEY_TOO_LARGE = -3

/** The slot of two sets of keys together. */
export function commonSlot(a: number, b: number): number {
  if (a === NO_KEYS || a === b) return b
  return b === NO_KEYS ? a : SEVERAL_SLOTS
}

export function slotOfArgument(request: Request, at: number): number {
  if (request.large?.has(at) !== true) return hashSlotOfBytes(request.buffer, request.starts[at], request.lengths[at])
  try {
    return hashSlotOfBytes(request.bytes(at), 0, request.lengths[at])
  } catch (error) {
    if (error instanceof ReplyError) return KEY_TOO_LARGE
    throw error
  }
}

/** The position of a command's only key if it is fixed, otherwise 0. */
function fixedPosition(keys: readonly KeySpec[]): number {
  if (keys.length !== 1) return 0
  const [{ begin, find, locate }] = keys
  if (locate !== undefined || begin === 'unknown' || find === 'unknown') return 0
  return 'index' in begin && 'lastKey' in find && find.lastKey === 0 ? begin.index : 0
}

export class RequestSlots {
  /** By CommandEntry.index. The specifications have no flags, so that shard channels count as keys. */
  readonly #commands: readonly { readonly position: number; readonly keys: readonly KeySpec[] }[]

  constructor(table: CommandTable) {
    this.#commands = table.entries.map(({ name, spec: { keys, servesOwnSlots } }) => ({
      position: fixedPosition(keys),
      // A client may unsubscribe on any node.
      keys: name === 'sunsubscribe' || servesOwnSlots === true ? [] : keys.map(key => ({ ...key, flags: [] })),
    }))
  }

  /** The request must have a valid arity. One that is otherwise malformed has no keys; its command refuses it. */
  of(row: CommandEntry, request: Request): number {
    const command = this.#commands[row.index]
    if (command.position > 0) return slotOfArgument(request, command.position)
    let slot = NO_KEYS
    for (const at of keysOf(command, request) ?? []) slot = commonSlot(slot, slotOfArgument(request, at))
    return slot
  }
}
