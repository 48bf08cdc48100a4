// Shows a value that JobQueue has stored in the form of the library devalue.

import { parse } from 'devalue'
import type { ParseOptions } from 'devalue'

const PREFIX = 'devalue:'
/** Shared references can make the output exponentially longer than the stored text, and a page shows many values. */
const GROWTH_MAX = 50
const CHARACTERS_MAX = 2 << 20

/** Stands in for a value that the browser may lack the type of, or could take long to construct. */
class Typed {
  constructor(
    readonly type: string,
    readonly parts: readonly unknown[],
  ) {}
}

const typed = (type: string, ...parts: unknown[]): Typed => new Typed(type, parts)
const REVIVERS = {
  ArrayBuffer: (base64: unknown) => typed('ArrayBuffer', base64),
  Buffer: ([base64]: unknown[]) => typed('Buffer', base64),
  View: ([value]: unknown[]) => value,
}
const operations: ParseOptions['operations'] = {
  box: value => typed('Object', value),
  fromISOString: text => typed('Date', text),
  fromRegExpInfo: (source, flags = '') => typed('RegExp', source, flags),
  fromStringValue: typed,
  fromViewInfo: (type, buffer) => typed(type, buffer),
}

/** @throws RangeError if the output has more than about `room` characters */
function print(root: unknown, room: number): string {
  const path = new Set<object>()
  const charge = (text: string): string => {
    if ((room -= text.length) < 0) throw new RangeError('the value is too long to show')
    return text
  }
  const newLine = (depth: number): string => charge(`\n${'  '.repeat(depth)}`)
  const block = ([open, close]: string, lines: readonly string[]): string => {
    if (lines.length === 0) return open + close
    return open + lines.map(text => newLine(path.size) + text).join(',') + newLine(path.size - 1) + close
  }
  const pairs = (entries: [unknown, unknown][]): string[] => entries.map(pair => pair.map(show).join(': '))
  const contents = (value: object): string => {
    if (value instanceof Typed) return `${charge(value.type)}(${value.parts.map(show).join(',')})`
    if (value instanceof Map) return `Map ${block('{}', pairs([...value]))}`
    if (value instanceof Set) return `Set ${block('[]', [...value].map(show))}`
    const entries = Object.entries(value)
    if (!Array.isArray(value)) return block('{}', pairs(entries))
    // The length of a sparse array can be billions.
    if (entries.length < value.length) return `Array(${value.length}) ${block('{}', pairs(entries))}`
    return block('[]', value.map(show))
  }
  const show = (value: unknown): string => {
    if (typeof value === 'string') return charge(JSON.stringify(value))
    if (typeof value === 'bigint') return charge(`${value}n`)
    if (typeof value !== 'object' || value === null) return charge(Object.is(value, -0) ? '-0' : String(value))
    if (path.has(value)) return charge('(circular)')
    path.add(value)
    const text = contents(value)
    path.delete(value)
    return text
  }
  return show(root)
}

/** Undefined for any other text, and for a value that is cut, damaged, of an unknown type or too long to show. */
export function printRichValue(text: string): string | undefined {
  if (!text.startsWith(PREFIX)) return undefined
  try {
    const value: unknown = parse(text.slice(PREFIX.length), REVIVERS, { operations })
    return print(value, Math.min(GROWTH_MAX * text.length, CHARACTERS_MAX))
  } catch {
    return undefined
  }
}
