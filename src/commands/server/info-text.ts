// Prints the fields of INFO, and caches the text of the fields whose values have not changed.

export type Value = string | number
/** A value that is read for every reply, even if the text around it is reused. */
export type LiveValue = () => Value
export type Fields = Record<string, Value | LiveValue>
/** A section is printed as a list of pieces: fixed text, with live values in between. */
export type Piece = string | LiveValue

/** Prints one section, and reuses unchanged lines: formatting a line costs more than comparing its value. */
export class SectionPrinter {
  readonly #heading: string
  readonly #spell: (name: string) => string
  readonly #names: string[] = []
  /** Undefined for a live value, whose line ends after the colon. */
  readonly #values: (Value | undefined)[] = []
  readonly #lines: string[] = []
  /** The text before each live value, and after the last. */
  #runs: string[] = []

  /** @param spell gives the printed name of a field */
  constructor(title: string, spell = (name: string) => name) {
    this.#heading = `# ${title}\r\n`
    this.#spell = spell
  }

  /** @param corrections values that override the fields with the same names */
  print(parts: readonly Fields[], corrections?: ReadonlyMap<string, Value>): Piece[] {
    const live: LiveValue[] = []
    let at = 0
    let isSame = this.#runs.length > 0
    for (const part of parts) {
      // Object.values() saves a lookup by name for each field.
      const names = Object.keys(part)
      const values = Object.values(part)
      for (let i = 0; i < names.length; i++, at++) {
        const name = names[i]
        const given = corrections?.get(name) ?? values[i]
        const value = typeof given === 'function' ? void live.push(given) : given
        if (name === this.#names[at] && value === this.#values[at]) continue
        this.#names[at] = name
        this.#values[at] = value
        this.#lines[at] = `${this.#spell(name)}:${value === undefined ? '' : `${value}\r\n`}`
        isSame = false
      }
    }
    if (!isSame || at !== this.#lines.length) this.#joinLines(at)
    const pieces: Piece[] = [this.#runs[0]]
    for (let i = 0; i < live.length; i++) pieces.push(live[i], this.#runs[i + 1])
    return pieces
  }

  #joinLines(count: number): void {
    this.#names.length = this.#values.length = this.#lines.length = count
    this.#runs = []
    let run = [this.#heading]
    for (let i = 0; i < count; i++) {
      run.push(this.#lines[i])
      if (this.#values[i] !== undefined) continue
      this.#runs.push(run.join(''))
      run = ['\r\n']
    }
    this.#runs.push(run.join(''))
  }
}

export function textOf(pieces: readonly Piece[]): string {
  let text = ''
  for (let i = 0; i < pieces.length; i++) {
    const piece = pieces[i]
    text += typeof piece === 'string' ? piece : piece()
  }
  return text
}
