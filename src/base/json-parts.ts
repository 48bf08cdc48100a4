// Splits JSON text into the texts of its parts. JSON.parse() would lose the digits of numbers, repeated names, and the
// order of names that are numbers.

const QUOTE = 0x22
const BACKSLASH = 0x5c

/**
 * The elements of an array, or the names and values of an object in turn, each as it is written.
 * @param json an array or an object that JSON.parse() accepts
 */
export function partsOf(json: string): string[] {
  const parts: string[] = []
  let depth = 0
  let start = 0
  for (let at = 0; at < json.length; at++) {
    switch (json[at]) {
      case '"':
        at = closingQuote(json, at)
        break
      case '{':
      case '[':
        if (++depth === 1) start = at + 1
        break
      case ',':
      case ':':
        if (depth > 1) break
        parts.push(json.slice(start, at).trim())
        start = at + 1
        break
      case '}':
      case ']':
        if (--depth === 0) parts.push(json.slice(start, at).trim())
    }
  }
  return parts[0] === '' ? [] : parts
}

function closingQuote(json: string, opening: number): number {
  let at = json.indexOf('"', opening + 1)
  if (json.charCodeAt(at - 1) !== BACKSLASH) return at
  for (at = opening + 1; json.charCodeAt(at) !== QUOTE; at++) if (json.charCodeAt(at) === BACKSLASH) at++
  return at
}
