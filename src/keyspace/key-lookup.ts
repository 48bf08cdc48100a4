// Finds the keys of one generation by name, and opens them. It remembers the last answer, because a command looks its
// key up when it is parsed, when it runs, and again to create it.

import { latin1Of } from '../base/copy-bytes.js'
import type { KeyEntry } from './key-entry.js'
import { hashBytes, hashName } from './key-hash.js'
import { NO_RECORD } from './key-records.js'
import type { Generation } from './generation.js'

/** A longer name would be kept alive for nothing. */
const KEPT_LENGTH_MAX = 1024
const EXPECTED_SLOTS = 128

/** A name that comes again and again, with room for its hash; 0 before that was asked for. */
export interface KeptName {
  text: string
  keyHash: number
}

export class KeyLookup {
  readonly #host: Generation
  /** Compared by Object.is(), which tells the very same string at a glance, where === calls a function. */
  #lastName: string | undefined = undefined
  #lastHash = 0
  #lastEntry: KeyEntry | undefined = undefined
  /** What expect() has found, by the low bits of its hash. */
  #expected: (KeyEntry | undefined)[] | undefined = undefined

  constructor(host: Generation) {
    this.#host = host
  }

  find(name: string): KeyEntry | undefined {
    return Object.is(name, this.#lastName) ? this.#lastEntry : this.#lookUp(name, hashName(name))
  }

  hashOf(name: string): number {
    return Object.is(name, this.#lastName) ? this.#lastHash : hashName(name)
  }

  /** The latin1 string of bytes[from, from + length), of which the next find() costs nothing. */
  nameOf(bytes: Buffer, from: number, length: number): string {
    if (length > KEPT_LENGTH_MAX) return latin1Of(bytes, from, from + length)
    const last = this.#lastEntry
    // Names of one application mostly differ at their ends.
    if (last?.name.length === length && last.name.charCodeAt(length - 1) === bytes[from + length - 1]) {
      if (this.#host.directory.records.hasNameBytes(last.ref, bytes, from, length)) return this.#lastName!
    }
    const hash = hashBytes(bytes, from, length)
    return (
      this.#existing(hash, bytes, from, length) ?? this.#remember(latin1Of(bytes, from, from + length), hash, undefined)
    )
  }

  /** As nameOf(), but may give undefined when there is no such key. */
  existingName(bytes: Buffer, from: number, length: number): string | undefined {
    if (length > KEPT_LENGTH_MAX) return latin1Of(bytes, from, from + length)
    return this.#existing(hashBytes(bytes, from, length), bytes, from, length)
  }

  #existing(hash: number, bytes: Buffer, from: number, length: number): string | undefined {
    const host = this.#host
    const ref = host.directory.findBytes(hash, bytes, from, length)
    if (ref === NO_RECORD) return undefined
    const entry = host.openEntry(ref) ?? host.open(ref, latin1Of(bytes, from, from + length), hash)
    return this.#remember(entry.name, hash, entry)
  }

  /** As nameOf(), of a name that is a string already. */
  expect(name: KeptName): string {
    const expected = (this.#expected ??= Array.from({ length: EXPECTED_SLOTS }, () => undefined))
    const known = expected[name.keyHash & (EXPECTED_SLOTS - 1)]
    if (known !== undefined && Object.is(known.name, name.text)) return this.#remember(known.name, known.hash, known)
    const hash = (name.keyHash ||= hashName(name.text))
    const entry = this.#lookUp(name.text, hash)
    if (entry === undefined) return name.text
    expected[hash & (EXPECTED_SLOTS - 1)] = entry
    return (name.text = this.#remember(entry.name, hash, entry))
  }

  /** The next find() of the entry's name costs nothing. */
  recall(entry: KeyEntry): void {
    if (entry.name.length <= KEPT_LENGTH_MAX) this.#remember(entry.name, entry.hash, entry)
  }

  /** The entry was closed or removed. */
  forget(entry: KeyEntry): void {
    if (this.#lastEntry === entry) this.#lastName = this.#lastEntry = undefined
    if (this.#expected !== undefined) this.#expected[entry.hash & (EXPECTED_SLOTS - 1)] = undefined
  }

  #lookUp(name: string, hash: number): KeyEntry | undefined {
    const host = this.#host
    const ref = host.directory.find(hash, name)
    const entry = ref === NO_RECORD ? undefined : (host.openEntry(ref) ?? host.open(ref, name, hash))
    if (name.length <= KEPT_LENGTH_MAX) this.#remember(name, hash, entry)
    return entry
  }

  #remember(name: string, hash: number, entry: KeyEntry | undefined): string {
    this.#lastHash = hash
    this.#lastEntry = entry
    return (this.#lastName = name)
  }
}
