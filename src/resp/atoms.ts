// Arguments that come again and again, by the numbers that whoever wrote the request gave them: the interpreter of
// scripts does (native/src/lua_atoms.h). What was found out about one is kept with it, so that a name is not hashed and
// compared byte by byte in each call. Used by: request.

/** The bytes of an argument as a latin1 string, and what others have noted about it. */
export class Atom {
  /** As the key table hashes it; 0 until then. */
  keyHash = 0
  /** The row of the command of that name. */
  row: unknown = undefined

  /** @param text may be exchanged for an equal string */
  constructor(public text: string) {}
}

export class Atoms {
  readonly #numbers: Uint32Array
  readonly #known: Uint8Array
  readonly #made: Atom[]

  /**
   * @param numbers those of the first arguments of the present request; 0 for none
   * @param known by number; the writer clears it when the number comes to stand for other bytes
   */
  constructor(numbers: Uint32Array, known: Uint8Array) {
    this.#numbers = numbers
    this.#known = known
    const none = new Atom('')
    this.#made = Array.from(known, () => none)
  }

  /** Of argument `i`, which is bytes[from, from + length); undefined when it has no number. */
  at(i: number, bytes: Buffer, from: number, length: number): Atom | undefined {
    const number = i < this.#numbers.length ? this.#numbers[i] : 0
    if (number === 0) return undefined
    return this.#known[number] === 0 ? this.#make(number, bytes, from, length) : this.#made[number]
  }

  #make(number: number, bytes: Buffer, from: number, length: number): Atom {
    this.#known[number] = 1
    return (this.#made[number] = new Atom(bytes.latin1Slice(from, from + length)))
  }
}
