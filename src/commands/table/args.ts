// Cursor over the arguments of a request, for parse(). Reads in order; every failure is a ReplyError with Redis' text.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { readInt64, readDouble } from '../../base/numbers.js'
import type { InternedString } from '../../resp/intern-table.js'
import type { Request } from '../../resp/request.js'

/** The names of the keys that there are. */
export interface KeyNames {
  /** The latin1 string of bytes[from, from + length) when it is the name of a key. */
  nameOf(bytes: Buffer, from: number, length: number): string | undefined
  /** As nameOf(); undefined when there is no such key. */
  existingName(bytes: Buffer, from: number, length: number): string | undefined
  /** Returns the text of a key that is about to be looked up. */
  expect(interned: InternedString): string
}

export class Args {
  /** Index of the next argument. 1 after construction: the command's name is not an argument (2 for a subcommand). */
  at: number
  /** @param names where the strings of keys may be had without making them */
  constructor(
    readonly request: Request,
    at = 1,
    readonly names?: KeyNames,
  ) {
    this.at = at
  }

  get remaining(): number {
    return this.request.argc - this.at
  }

  /** The next argument as a key: a latin1 string, one character per byte. */
  key(): string {
    const i = this.#next()
    const { request } = this
    const interned = request.internTable?.at(i, request)
    if (interned !== undefined) return this.names === undefined ? interned.text : this.names.expect(interned)
    return this.names?.nameOf(request.buffer, request.starts[i], request.lengths[i]) ?? request.text(i)
  }

  /** As key(), but may give undefined when there is no such key, and then makes no string. */
  existingKey(): string | undefined {
    const { request, names, at } = this
    if (names === undefined || request.interned(at) !== undefined) return this.key()
    this.at++
    return names.existingName(request.buffer, request.starts[at], request.lengths[at])
  }

  /** The next `count` arguments as keys. */
  keys(count: number): string[] {
    const keys: string[] = []
    while (keys.length < count) keys.push(this.key())
    return keys
  }

  /** The next argument as a latin1 string. */
  text(): string {
    return this.request.text(this.#next())
  }

  /** All arguments that are left, as latin1 strings. */
  texts(): string[] {
    // An array that grows begins with room for seventeen, and one is what most commands bring.
    if (this.remaining === 1) return [this.text()]
    const found: string[] = []
    while (this.remaining > 0) found.push(this.text())
    return found
  }

  /** The next argument, copied. */
  bytes(): Buffer {
    return this.request.copy(this.#next())
  }

  /** Takes the next argument if it is `word` (upper case) in any case. */
  take(word: string): boolean {
    const { request, at } = this
    if (at >= request.argc || request.lengths[at] !== word.length || !request.is(at, word)) return false
    this.at++
    return true
  }

  /** What `choices` has for the next argument, which must be one of its words (upper case) in any case. */
  choice<const T>(choices: Readonly<Record<string, T>>, error: string = replyErrors.syntax): T {
    for (const word in choices) if (this.take(word)) return choices[word]
    throw new ReplyError(error)
  }

  /** True when the next argument is `word`; does not take it. */
  peekIs(word: string): boolean {
    return this.at < this.request.argc && this.request.is(this.at, word)
  }

  /** A signed 64-bit integer; beyond 2^53 a bigint. */
  int64(error: string = replyErrors.notAnInteger): number | bigint {
    const i = this.#next()
    const value = readInt64(
      this.request.buffer,
      this.request.starts[i],
      this.request.starts[i] + this.request.lengths[i],
    )
    if (value === undefined) throw new ReplyError(error)
    return value
  }

  /** A signed 64-bit integer as a number: values beyond 2^53 lose low bits, which no count or duration needs. */
  integer(error: string = replyErrors.notAnInteger): number {
    const value = this.int64(error)
    return typeof value === 'number' ? value : Number(value)
  }

  /** As integer(), from `min` to `max`. Redis has one error for what is no integer and what is out of range. */
  integerIn(min: number, max: number, error: string): number {
    const value = this.integer(error)
    if (value < min || value > max) throw new ReplyError(error)
    return value
  }

  double(error: string = replyErrors.notAFloat): number {
    const i = this.#next()
    const value = readDouble(
      this.request.buffer,
      this.request.starts[i],
      this.request.starts[i] + this.request.lengths[i],
    )
    if (value === undefined) throw new ReplyError(error)
    return value
  }

  /** Throws a syntax error when arguments are left. */
  end(): void {
    if (this.remaining > 0) throw new ReplyError(replyErrors.syntax)
  }

  #next(): number {
    if (this.at >= this.request.argc) throw new ReplyError(replyErrors.syntax)
    return this.at++
  }
}
