// Shows a value that JobQueue has stored in the form of the library devalue: a table of values that refer to each other
// by index. The text is made from the table, so it needs neither the whole value nor its types in the browser.

const PREFIX = 'devalue:'
const CONSTANTS = ['undefined', 'empty', 'NaN', 'Infinity', '-Infinity', '-0']
const SPARSE = -7
/** Shared references could otherwise make the text grow exponentially. */
const CHARACTERS_MAX = 1 << 20
const DEPTH_MAX = 40

/** The complete items of a JSON array whose end is missing. */
function closeArray(text: string): string {
  let [depth, end] = [0, 1]
  for (const { 0: token, index } of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"?|[[\]{},]/g)) {
    if (token === '[' || token === '{') depth++
    else if (token === ']' || token === '}') depth--
    else if (token === ',' && depth === 1) end = index
  }
  return `${text.slice(0, end)}]`
}

class Printer {
  readonly #path: number[] = []
  #characters = 0

  constructor(private readonly table: readonly unknown[]) {}

  /** @throws TypeError if `index` is no reference */
  print = (index: unknown): string => {
    if (typeof index !== 'number' || !Number.isInteger(index) || index <= SPARSE) throw new TypeError('no reference')
    if (index < 0) return CONSTANTS[-index - 1]
    if (this.#path.includes(index)) return '(circular)'
    if (index >= this.table.length || this.#characters > CHARACTERS_MAX || this.#path.length > DEPTH_MAX) return '…'
    this.#characters += JSON.stringify(this.table[index]).length + 2 * this.#path.length
    this.#path.push(index)
    const text = this.#value(this.table[index])
    this.#path.pop()
    return text
  }

  #value(value: unknown): string {
    if (typeof value !== 'object' || value === null) return JSON.stringify(value)
    if (!Array.isArray(value)) return this.#pairs(Object.entries(value).flat())
    const [tag, ...parts] = value as unknown[]
    if (tag === SPARSE) return `Array(${parts[0]}) ${this.#pairs(parts.slice(1))}`
    if (typeof tag !== 'string') return block('[]', value.map(this.print))
    if (tag === 'null') return this.#pairs(parts)
    if (tag === 'Map') return `Map ${this.#pairs(parts, this.print)}`
    if (tag === 'Set') return `Set ${block('[]', parts.map(this.print))}`
    if (tag === 'BigInt') return `${parts[0]}n`
    if (typeof parts[0] !== 'number') return `${tag}(${JSON.stringify(parts).slice(1, -1)})`
    // The library's own two tags wrap their value in an array.
    const wrapper = tag === 'Buffer' || tag === 'View' ? this.table[parts[0]] : undefined
    const inner = this.print(Array.isArray(wrapper) ? wrapper[0] : parts[0])
    return tag === 'View' ? inner : `${tag}(${inner})`
  }

  #pairs(parts: readonly unknown[], keyOf: (key: unknown) => string = JSON.stringify): string {
    const lines = parts.flatMap((key, i) => (i % 2 === 0 ? `${keyOf(key)}: ${this.print(parts[i + 1])}` : []))
    return block('{}', lines)
  }
}

function block([open, close]: string, lines: readonly string[]): string {
  return lines.length === 0 ? open + close : `${open}\n  ${lines.join(',\n').replaceAll('\n', '\n  ')}\n${close}`
}

/** Undefined for any other text. @param isCut only the beginning is known, and `…` stands for what is missing */
export function printRichValue(text: string, isCut = false): string | undefined {
  if (!text.startsWith(PREFIX)) return undefined
  try {
    const json = text.slice(PREFIX.length)
    const table: unknown = JSON.parse(isCut ? closeArray(json) : json)
    if (Array.isArray(table)) return new Printer(table).print(0)
    return typeof table === 'number' ? CONSTANTS[-table - 1] : undefined
  } catch {
    return undefined
  }
}
