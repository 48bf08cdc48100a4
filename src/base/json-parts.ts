// Finds the parts of a line of JSON in its bytes. JSON.parse() would lose the digits of numbers, repeated names and the
// order of names that are numbers, and it builds nested values that nobody needs.

export const enum Byte {
  Tab = 0x09,
  Space = 0x20,
  Quote = 0x22,
  Plus = 0x2b,
  Comma = 0x2c,
  Minus = 0x2d,
  Point = 0x2e,
  Zero = 0x30,
  Nine = 0x39,
  Colon = 0x3a,
  OpenArray = 0x5b,
  Backslash = 0x5c,
  LetterE = 0x65,
  LetterU = 0x75,
  OpenObject = 0x7b,
}

/** What each function below returns in place of an offset if the text is not JSON. */
const INVALID = -1
/** A closing bracket is so much above its opening one. */
const CLOSING = 2
const LOWER_CASE = 0x20
const LITERALS = ['true', 'false', 'null'].map(word => Buffer.from(word))
const IS_PLAIN = Uint8Array.from({ length: 256 }, (_, byte) =>
  Number(byte >= Byte.Space && byte !== Byte.Quote && byte !== Byte.Backslash),
)

/** By the letter after a backslash: the byte that the escape stands for, or 0. */
export const UNESCAPED = new Uint8Array(256)
for (const letter of '"\\/bfnrt')
  UNESCAPED[letter.charCodeAt(0)] = (JSON.parse(`"\\${letter}"`) as string).charCodeAt(0)

/**
 * The start and the end of each element of an array, or of each name and value of an object in turn.
 * Undefined unless bytes[from, to) are one array or object of RFC 8259, without line ends. UTF-8 is not checked.
 */
export function partsOf(bytes: Buffer, from: number, to: number): number[] | undefined {
  const parts: number[] = []
  const outer: number[] = []
  /** The opening bracket of the innermost array or object, or 0 outside. */
  let open = 0
  let at = from
  for (;;) {
    if (open === Byte.OpenObject) {
      const end = bytes[at] === Byte.Quote ? stringEnd(bytes, at) : INVALID
      if (end === INVALID) return undefined
      if (outer.length === 1) parts.push(at, end)
      at = spaceEnd(bytes, end)
      if (bytes[at] !== Byte.Colon) return undefined
      at = spaceEnd(bytes, at + 1)
    }
    if (outer.length === 1) parts.push(at)
    const first = bytes[at]
    if (first === Byte.OpenObject || first === Byte.OpenArray) {
      at = spaceEnd(bytes, at + 1)
      if (bytes[at] !== first + CLOSING) {
        outer.push(open)
        open = first
        continue
      }
      at++
    } else if (open === 0 || (at = scalarEnd(bytes, at)) === INVALID) return undefined
    for (; ; at++) {
      if (open === 0) return at === to ? parts : undefined
      if (outer.length === 1) parts.push(at)
      at = spaceEnd(bytes, at)
      if (bytes[at] !== open + CLOSING) break
      open = outer.pop()!
    }
    if (bytes[at] !== Byte.Comma) return undefined
    at = spaceEnd(bytes, at + 1)
  }
}

function spaceEnd(bytes: Buffer, at: number): number {
  while (bytes[at] === Byte.Space || bytes[at] === Byte.Tab) at++
  return at
}

function scalarEnd(bytes: Buffer, at: number): number {
  const first = bytes[at]
  if (first === Byte.Quote) return stringEnd(bytes, at)
  if (first <= Byte.Nine) return numberEnd(bytes, at)
  for (const word of LITERALS) {
    let i = 0
    while (i < word.length && bytes[at + i] === word[i]) i++
    if (i === word.length) return at + i
  }
  return INVALID
}

function stringEnd(bytes: Buffer, at: number): number {
  const [{ length }, isPlain] = [bytes, IS_PLAIN]
  for (at++; at < length; at++) {
    const byte = bytes[at]
    if (isPlain[byte] === 1) continue
    if (byte === Byte.Quote) return at + 1
    if (byte !== Byte.Backslash) break
    if (UNESCAPED[bytes[++at]] > 0) continue
    if (!/^u[\da-fA-F]{4}/.test(bytes.toString('latin1', at, at + 5))) break
  }
  return INVALID
}

function numberEnd(bytes: Buffer, at: number): number {
  if (bytes[at] === Byte.Minus) at++
  at = bytes[at] === Byte.Zero ? at + 1 : digitsEnd(bytes, at)
  if (at !== INVALID && bytes[at] === Byte.Point) at = digitsEnd(bytes, at + 1)
  if (at === INVALID || (bytes[at] | LOWER_CASE) !== Byte.LetterE) return at
  return digitsEnd(bytes, bytes[at + 1] === Byte.Plus || bytes[at + 1] === Byte.Minus ? at + 2 : at + 1)
}

function digitsEnd(bytes: Buffer, from: number): number {
  let at = from
  while (bytes[at] >= Byte.Zero && bytes[at] <= Byte.Nine) at++
  return at > from ? at : INVALID
}
