// Splits the input of `write` into numbered lines. It is UTF-8, or UTF-16 with a byte order mark, with any line ends.

import { isUtf8 } from 'node:buffer'
import { UsageError } from '../../base/errors.js'
import { joinPooled, release } from './pooled-bytes.js'

export interface InputLines {
  /** The number of the first, from 1. */
  readonly first: number
  /** Valid UTF-8, without white space or a byte order mark around it. */
  readonly lines: readonly Buffer[]
}

export class BadLine extends UsageError {
  constructor(number: number, why: string) {
    super(`Line ${number} cannot be added: ${why.replace(/\.$/, '')}.`)
  }
}

const LINE_MIB_MAX = 256
const [TAB, LF, CR, SPACE] = [0x09, 0x0a, 0x0d, 0x20]
const BY_MARK: Readonly<Record<string, string>> = { fffe: 'utf-16le', feff: 'utf-16be' }
/** No UTF-8 has this byte. */
const INVALID = Buffer.of(0xff)

/**
 * Yields the lines that each chunk completes. They are valid until the next ones are asked for.
 * @throws BadLine after the lines before it
 */
export async function* linesOf(chunks: AsyncIterable<Buffer>): AsyncGenerator<InputLines> {
  let first = 1
  let open: Buffer[] = []
  let openBytes = 0
  let followsCr = false
  function* complete(bytes: Buffer): Generator<InputLines> {
    const lines = split(bytes)
    const bad = isUtf8(bytes) ? undefined : lines.findIndex(line => !isUtf8(line))
    yield { first, lines: lines.slice(0, bad) }
    release(bytes)
    first += bad ?? lines.length
    if (bad !== undefined) throw new BadLine(first, 'it is not valid Unicode. Save the file as UTF-8')
  }
  for await (let chunk of asUtf8(chunks)) {
    if (chunk.length === 0) continue
    if (followsCr && chunk[0] === LF) chunk = chunk.subarray(1)
    followsCr = chunk.at(-1) === CR
    const end = Math.max(chunk.lastIndexOf(LF), chunk.lastIndexOf(CR)) + 1
    if (end > 0) {
      yield* complete(joinPooled([...open, chunk.subarray(0, end)]))
      ;[open, openBytes] = [[], 0]
    }
    open.push(chunk.subarray(end))
    openBytes += chunk.length - end
    if (openBytes > LINE_MIB_MAX << 20) throw new BadLine(first, `it is longer than ${LINE_MIB_MAX} MiB`)
  }
  if (openBytes > 0) yield* complete(joinPooled([...open, Buffer.of(LF)]))
}

/** @param bytes end with a line end */
function split(bytes: Buffer): Buffer[] {
  const lines: Buffer[] = []
  const next = (byte: number, from: number): number => bytes.indexOf(byte, from) >>> 0
  for (let at = 0, lf = -1, cr = -1; at < bytes.length;) {
    if (lf < at) lf = next(LF, at)
    if (cr < at) cr = next(CR, at)
    let [from, to] = [at, Math.min(lf, cr)]
    at = to + (lf === to + 1 ? 2 : 1)
    // Files that were joined have byte order marks in the middle too.
    if (bytes[from] === 0xef && bytes[from + 1] === 0xbb && bytes[from + 2] === 0xbf) from += 3
    while (bytes[from] === SPACE || bytes[from] === TAB) from++
    while (to > from && (bytes[to - 1] === SPACE || bytes[to - 1] === TAB)) to--
    lines.push(bytes.subarray(from, to))
  }
  return lines
}

/** What is not valid UTF-16 comes out as invalid UTF-8, so that its line is found. */
async function* asUtf8(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let rest = Buffer.alloc(0)
  let encoding: string | undefined
  for await (const chunk of chunks) {
    if (encoding === 'utf-8') {
      yield chunk
      continue
    }
    const bytes = Buffer.concat([rest, chunk])
    if (bytes.length >= 2) encoding ??= BY_MARK[bytes.toString('hex', 0, 2)] ?? 'utf-8'
    const [converted, used] = convert(bytes, encoding)
    rest = bytes.subarray(used)
    yield converted
  }
  yield encoding === undefined || rest.length === 0 ? rest : INVALID
}

/** Returns the UTF-8, and how many bytes it stands for. Half a character is left for the next call. */
function convert(bytes: Buffer, encoding: string | undefined): [converted: Buffer, used: number] {
  if (encoding === undefined) return [Buffer.alloc(0), 0]
  if (encoding === 'utf-8') return [bytes, bytes.length]
  const units = Buffer.from(bytes.subarray(0, bytes.length & ~1))
  const text = (encoding === 'utf-16be' ? units.swap16() : units).toString('utf16le').replace(/[\ud800-\udbff]$/, '')
  const bad = text.isWellFormed() ? undefined : text.search(/\p{Surrogate}/u)
  const converted = Buffer.from(text.slice(0, bad))
  return [bad === undefined ? converted : Buffer.concat([converted, INVALID]), 2 * text.length]
}
