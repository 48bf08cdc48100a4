// One command as it was received: the bytes of the connection's buffer plus where each argument lies. A view: valid
// until the parser is fed again. Scripts and the journal's replay fill the same structure.

import { digitsOf } from 'millrace-shared/decimal'
import { EncodedArguments } from '../base/bulk.js'
import { copyBytes, latin1Of } from '../base/copy-bytes.js'
import type { InternedString, InternTable } from './intern-table.js'
import type { LargeArgument } from './large-argument.js'

declare global {
  // Node has these since ever; its type package names only the slower toString() and write().
  interface Buffer {
    latin1Slice(from?: number, to?: number): string
    latin1Write(text: string, at?: number, length?: number): number
  }
}

/** Up to so many V8 keeps in its own heap, where they are cheap to make. */
const ARGS_ROOM = 16
const ARGS_KEPT = 4096

export class Request {
  /** Bytes that hold the command. */
  buffer: Buffer = EMPTY
  /** Where the whole command begins and ends in `buffer`: always a complete, canonical RESP array of bulk strings. */
  from = 0
  to = 0
  /** Number of arguments, the command's name included. */
  argc = 0
  /** Start offset of each argument's bytes (not of its '$' header). Entries past argc are stale. */
  starts: Uint32Array
  /** Length in bytes of each argument. */
  lengths: Uint32Array
  /** Arguments that were received in pieces, by index: see LargeRequest. Undefined in nearly all requests. */
  readonly large: ReadonlyMap<number, LargeArgument> | undefined = undefined
  /** Of the requests of scripts. */
  internTable: InternTable | undefined = undefined

  /** @param room for so many arguments */
  constructor(room = ARGS_ROOM) {
    this.starts = new Uint32Array(room)
    this.lengths = new Uint32Array(room)
  }

  /** Makes room for `argc` arguments or more, and keeps those that are there. */
  widen(argc: number): void {
    const { starts, lengths } = this
    this.starts = new Uint32Array(Math.max(argc, 2 * starts.length))
    this.lengths = new Uint32Array(this.starts.length)
    this.starts.set(starts)
    this.lengths.set(lengths)
  }

  /** Before it is filled anew: gives up the room of a huge command, so that one is not paid for ever. */
  narrow(): void {
    if (this.starts.length <= ARGS_KEPT) return
    this.starts = new Uint32Array(ARGS_ROOM)
    this.lengths = new Uint32Array(ARGS_ROOM)
  }

  /** Argument `i` as one that has come before; undefined when that is not known. */
  interned(i: number): InternedString | undefined {
    return this.internTable === undefined ? undefined : this.internTable.at(i, this)
  }

  /** A view of argument `i`. Copy it before keeping it. */
  bytes(i: number): Buffer {
    const start = this.starts[i]
    return this.buffer.subarray(start, start + this.lengths[i])
  }

  /** Argument `i` as a latin1 string: one character per byte, lossless. */
  text(i: number): string {
    if (this.internTable !== undefined) return this.internTable.text(i, this)
    const start = this.starts[i]
    return latin1Of(this.buffer, start, start + this.lengths[i])
  }

  /** A copy of argument `i` that may be kept. */
  copy(i: number): Buffer {
    const copy = Buffer.allocUnsafe(this.lengths[i])
    copyBytes(this.buffer, this.starts[i], this.starts[i] + copy.length, copy, 0)
    return copy
  }

  /** True when argument `i` is `word` in any case. `word` must be upper-case ASCII. */
  is(i: number, word: string): boolean {
    if (this.lengths[i] !== word.length) return false
    const start = this.starts[i]
    for (let k = 0; k < word.length; k++) {
      let c = this.buffer[start + k]
      if (c >= 97 && c <= 122) c -= 32
      if (c !== word.charCodeAt(k)) return false
    }
    return true
  }

  /** Offset of the '$' header of argument `i`; for copying "the rest of the command" in one piece. */
  headerOf(i: number): number {
    // '$' digits CR LF lies right before the bytes; the digits' count follows from the length.
    return this.starts[i] - 3 - digitsOf(this.lengths[i])
  }

  /** Arguments [from, to) as they were received. A view, like the request. */
  encoded(from = 0, to = this.argc): EncodedArguments {
    const end = to < this.argc ? this.headerOf(to) : this.to
    return new EncodedArguments(this.buffer, this.headerOf(from), end, to - from)
  }

  /** An independent copy of this request, for commands that wait. */
  detach(): Request {
    const copy = new Request(this.argc)
    copy.buffer = Buffer.allocUnsafe(this.to - this.from)
    copy.to = this.buffer.copy(copy.buffer, 0, this.from, this.to)
    copy.argc = this.argc
    for (let i = 0; i < this.argc; i++) {
      copy.starts[i] = this.starts[i] - this.from
      copy.lengths[i] = this.lengths[i]
    }
    return copy
  }
}

const EMPTY = Buffer.alloc(0)

/** Builds a request from arguments; for tests, replay tools and inline commands. Strings are latin1. */
export function requestOf(args: readonly (Buffer | string | number | bigint)[]): Request {
  const request = new Request(args.length)
  const chunks: Buffer[] = []
  let at = 0
  const push = (chunk: Buffer): void => {
    chunks.push(chunk)
    at += chunk.length
  }
  push(Buffer.from(`*${args.length}\r\n`))
  for (const [i, arg] of args.entries()) {
    const bytes = Buffer.isBuffer(arg) ? arg : Buffer.from(String(arg), 'latin1')
    push(Buffer.from(`$${bytes.length}\r\n`))
    request.starts[i] = at
    request.lengths[i] = bytes.length
    push(bytes)
    push(CRLF)
  }
  request.buffer = Buffer.concat(chunks)
  request.to = at
  request.argc = args.length
  return request
}

const CRLF = Buffer.from('\r\n')
