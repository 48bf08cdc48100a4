// The arguments that scripts pass repeatedly, by the IDs that native/src/lua/lua_intern_table.h gives them. Each caches
// its hash and its command, so that a name is not hashed and compared in every call.

import { latin1Of } from '../base/copy-bytes.js'

/** The bytes of an argument as a latin1 string, and what was looked up with it. */
export class InternedString {
  /** As the key table hashes it; 0 until then. */
  keyHash = 0
  /** The CommandEntry of that name. */
  command: unknown = undefined

  /** @param text may be replaced by an equal string */
  constructor(public text: string) {}
}

/** Where the arguments of a request lie. */
interface Arguments {
  readonly buffer: Buffer
  readonly starts: Uint32Array
  readonly lengths: Uint32Array
}

export class InternTable {
  readonly #ids: Uint16Array
  readonly #known: Uint8Array
  readonly #strings: InternedString[]

  /**
   * @param ids those of the arguments of the present request; 0 for none
   * @param known by ID; the interpreter clears an element when it reuses the ID
   */
  constructor(ids: Uint16Array, known: Uint8Array) {
    this.#ids = ids
    this.#known = known
    const none = new InternedString('')
    this.#strings = Array.from(known, () => none)
  }

  /**
   * Of argument `i` of the present request; undefined when it has no ID. It is a closure so that V8 knows where the
   * arrays lie, and how long they are.
   */
  readonly at = (i: number, request: Arguments): InternedString | undefined => {
    const id = this.#ids[i]
    if (id === 0) return undefined
    return this.#known[id] === 0 ? this.#make(id, sliced(request, i)) : this.#strings[id]
  }

  /** That argument as a latin1 string. */
  text(i: number, request: Arguments): string {
    const interned = this.at(i, request)
    return interned === undefined ? sliced(request, i) : interned.text
  }

  #make(id: number, text: string): InternedString {
    this.#known[id] = 1
    return (this.#strings[id] = new InternedString(text))
  }
}

function sliced({ buffer, starts, lengths }: Arguments, i: number): string {
  return latin1Of(buffer, starts[i], starts[i] + lengths[i])
}
