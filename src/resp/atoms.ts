// Arguments that come again and again, by the numbers that whoever wrote the request gave them: the interpreter of
// scripts does (native/src/lua_atoms.h). What was found out about one is kept with it, so that a name is not hashed and
// compared byte by byte in each call.

import { latin1Of } from '../base/copy-bytes.js'

/** The bytes of an argument as a latin1 string, and what others have noted about it. */
export class Atom {
  /** As the key table hashes it; 0 until then. */
  keyHash = 0
  /** The row of the command of that name. */
  row: unknown = undefined

  /** @param text may be exchanged for an equal string */
  constructor(public text: string) {}
}

/** Where the arguments of a request lie. */
interface Arguments {
  readonly buffer: Buffer
  readonly starts: Uint32Array
  readonly lengths: Uint32Array
}

export class Atoms {
  readonly #numbers: Uint16Array
  readonly #known: Uint8Array
  readonly #made: Atom[]

  /**
   * @param numbers those of the arguments of the present request; 0 for none
   * @param known by number; the writer clears it when the number comes to stand for other bytes
   */
  constructor(numbers: Uint16Array, known: Uint8Array) {
    this.#numbers = numbers
    this.#known = known
    const none = new Atom('')
    this.#made = Array.from(known, () => none)
  }

  /**
   * Of argument `i` of the present request; undefined when it has no number. A closure: V8 then knows where the arrays
   * lie, and how long they are.
   */
  readonly at = (i: number, request: Arguments): Atom | undefined => {
    const number = this.#numbers[i]
    if (number === 0) return undefined
    return this.#known[number] === 0 ? this.#make(number, sliced(request, i)) : this.#made[number]
  }

  /** That argument as a latin1 string. */
  text(i: number, request: Arguments): string {
    const atom = this.at(i, request)
    return atom === undefined ? sliced(request, i) : atom.text
  }

  #make(number: number, text: string): Atom {
    this.#known[number] = 1
    return (this.#made[number] = new Atom(text))
  }
}

function sliced({ buffer, starts, lengths }: Arguments, i: number): string {
  return latin1Of(buffer, starts[i], starts[i] + lengths[i])
}
