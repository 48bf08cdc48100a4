// One row of the table of directives, and what many rows share.

import { memory } from './config-types.js'
import type { OptionType } from './config-types.js'

export interface Option<V = unknown> {
  readonly type: OptionType<V>
  readonly default: V
  /** For the documentation, where the default depends on the machine. */
  readonly defaultText?: string
  /** What it does, one sentence; for a row without effect: why it has none. */
  readonly text: string
  /** Cannot be changed while the server runs. */
  readonly immutable: boolean
  /** CONFIG SET needs enable-protected-configs. */
  readonly protected: boolean
  /** CONFIG GET shows it only when it is asked for by its exact name. */
  readonly hidden: boolean
  /** Listed in the documentation although it is hidden. */
  readonly documented?: boolean
  readonly aliases: readonly string[]
  /** Repeating the directive in a file adds to it (save). */
  readonly accumulates: boolean
  /** Why this value cannot work here, or undefined. */
  refuse?(value: V): string | undefined
  /** Whether this value has no effect. By default that is true of the directives in config-inert only. */
  inert?(value: V): boolean
  /** At startup, replaces a word of the value that CONFIG SET would refuse but that is safe to ignore. */
  supportedPart?(word: string): string
}

type Traits<V> = Partial<Omit<Option<V>, 'type' | 'default' | 'text'>>

/** A row. `traits` says what is unusual about it. */
export function option<V>(type: OptionType<V>, initial: V, words: string, traits: Traits<V> = {}): Option<V> {
  return {
    type,
    default: initial,
    text: words,
    immutable: false,
    protected: false,
    hidden: false,
    aliases: [],
    accumulates: false,
    ...traits,
  }
}

export const FIXED = { immutable: true } as const
export const AT_STARTUP = { ...FIXED, hidden: true, documented: true } as const
export const INERT = { inert: () => true } as const
export const KIB = 1024
export const MIB = 1024 * KIB
export const PORT_MAX = 65535
/** A size of at least 1 MiB, or 0 to leave it to memory-budget. */
export function budgetedSize(): OptionType<number> {
  const size = memory(MIB)
  return { ...size, parse: (words, previous) => (words[0] === '0' ? 0 : size.parse(words, previous)) }
}
