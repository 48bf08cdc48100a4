// Puts long arguments together again whose bytes the journal has in parts, see commands/staged.
// Neighbour: large-requests, which writes them.

import { CHUNK_BYTES } from '../base/allocation.js'
import { assert } from '../base/assert.js'
import type { BulkValue } from '../base/bulk.js'
import { STAGED_COMMAND } from '../commands/server/staged.js'
import { LargeArgument } from '../resp/large-argument.js'
import { LargeRequest } from '../resp/large-request.js'
import { requestOf } from '../resp/request.js'
import type { Request } from '../resp/request.js'
import type { EffectArgument } from '../storage/wal/effects.js'

/**
 * A command as it is journaled: where arguments in pieces are in the journal already it refers to them, else it has
 * them whole. @param cuts of the store until now
 */
export function journaledForm(
  given: readonly (EffectArgument | LargeArgument)[],
  snapshots: number | undefined,
): BulkValue[] {
  const args = given.flat().filter(isWhole)
  const marks: number[] = []
  const own = args.map((arg, index) => {
    if (!(arg instanceof LargeArgument)) return arg
    if (arg.staged === undefined || arg.staged.snapshots !== snapshots) return arg.whole()
    marks.push(arg.staged.id, index)
    return ''
  })
  return marks.length === 0 ? own : [STAGED_COMMAND, marks.length / 2, ...marks, ...own]
}

function isWhole(arg: EffectArgument | LargeArgument): arg is BulkValue | LargeArgument {
  const isValue = typeof arg !== 'object' || arg instanceof Uint8Array || arg instanceof LargeArgument
  assert(isValue, 'a command that takes arguments in pieces names plain arguments')
  return true
}

/** The arguments of a request, those in pieces as they are. */
export function argumentsOf(request: Request): (Buffer | LargeArgument)[] {
  return Array.from({ length: request.argc }, (_, i) => request.large?.get(i) ?? request.bytes(i))
}

export class StagedArguments {
  readonly #chunks = new Map<number, Buffer[]>()

  get ids(): number[] {
    return [...this.#chunks.keys()]
  }

  discard(id: number): void {
    this.#chunks.delete(id)
  }

  /** STAGE. False when what came before is missing. */
  take(request: Request): boolean {
    const [id, first] = [Number(request.text(1)), Number(request.text(2))]
    // A number may have been used before a start, for something that was never referred to.
    if (first === 0) this.#chunks.set(id, [])
    const chunks = this.#chunks.get(id)
    if (chunks === undefined || chunks.length !== first) return false
    for (let i = 3; i < request.argc; i++) chunks.push(request.copy(i))
    return true
  }

  /** The command that STAGED stands for; undefined when it refers to what did not come. */
  command(request: Request): Request | undefined {
    const count = Number(request.text(1))
    const from = 2 + 2 * count
    if (!(count > 0) || from >= request.argc) return undefined
    const large = new Map<number, LargeArgument>()
    for (let i = 0; i < count; i++) {
      const id = Number(request.text(2 + 2 * i))
      const chunks = this.#chunks.get(id)
      const index = Number(request.text(3 + 2 * i))
      if (chunks === undefined || !(index < request.argc - from)) return undefined
      this.#chunks.delete(id)
      large.set(index, joined(chunks))
    }
    const own = Array.from({ length: request.argc - from }, (_, i) => request.bytes(from + i))
    return new LargeRequest(requestOf(own), large)
  }
}

function joined(chunks: readonly Buffer[]): LargeArgument {
  const length = (chunks.length - 1) * CHUNK_BYTES + chunks[chunks.length - 1].length
  const argument = new LargeArgument(length)
  argument.chunks.push(...chunks)
  argument.received = length
  return argument
}
