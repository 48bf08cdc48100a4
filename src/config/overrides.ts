// Drops the directives that later ones override. This comes before validation, so a flag can correct a file that would
// not start.

import type { Directive } from './config-file.js'
import type { Option } from './option.js'
import { outputLimits } from './config-special.js'

const WORDS_PER_LIMIT = 4

/** @param optionOf by name or alias; a directive without an option is always kept */
export function withoutOverridden(
  directives: readonly Directive[],
  optionOf: (name: string) => Option | undefined,
): Directive[] {
  const settled = new Set<Option | string>()
  const isInForce = (directive: Directive): boolean => {
    const option = optionOf(directive.name)
    if (option === undefined) return true
    const words = directive.words.flatMap(word => word.split(' ')).filter(word => word !== '')
    const parts: (Option | string)[] = option.type === outputLimits ? clientClasses(words) : [option]
    if (parts.length > 0 && parts.every(part => settled.has(part))) return false
    if (!option.accumulates || words.length === 0) for (const part of parts) settled.add(part)
    return true
  }
  return [...directives].reverse().filter(isInForce).reverse()
}

function clientClasses(words: readonly string[]): string[] {
  return words.filter((_, i) => i % WORDS_PER_LIMIT === 0).map(word => word.toLowerCase().replace(/^slave$/, 'replica'))
}
