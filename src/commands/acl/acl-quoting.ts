// Writes ACL rules so that they read back unchanged. A user's line is split at spaces, a selector ends at the first
// word that ends in ')', and quotes inside a selector are interpreted. A rule that any of this would alter is written
// in double quotes with \xHH escapes.

import { hasSpaceOrNul } from '../../base/ascii.js'
import { splitWords } from '../../config/config-file.js'

export function quoteRule(rule: string, inSelector: boolean): string {
  const ambiguous = hasSpaceOrNul(rule) || (inSelector && /["']|\)$/.test(rule))
  if (!ambiguous) return rule
  return `"${rule.replace(/[^!-~]|["\\]/g, c => `\\x${c.charCodeAt(0).toString(16).padStart(2, '0')}`)}"`
}

/** For a rule outside a selector. Only `+command|first-argument` can hold whitespace and need quotes there. */
export function unquoteRule(rule: string): string {
  const words = rule.startsWith('"+') ? splitWords(rule) : undefined
  return words?.length === 1 ? words[0] : rule
}
