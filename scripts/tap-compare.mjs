// Takes the place of tcompare in the compiled tap. The original formats both values even when they are equal, which
// takes a hundred times as long as comparing them.

import * as original from 'original-tcompare'

export * from 'original-tcompare'

const DEPTH_MAX = 32

/** True only for plain data that is equal by the strictest rule. The original judges everything else. */
function isPlainlyEqual(a, b, depth) {
  if (a === b) return true
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null || depth === DEPTH_MAX) return false
  const kind = Object.getPrototypeOf(a)
  if (kind !== Object.getPrototypeOf(b)) return false
  if (kind === Buffer.prototype) return a.equals(b)
  if (kind === Array.prototype) {
    return a.length === b.length && a.findIndex((item, i) => !isPlainlyEqual(item, b[i], depth + 1)) < 0
  }
  if (kind !== Object.prototype || Symbol.iterator in a || Symbol.iterator in b) return false
  const keys = Object.keys(a)
  if (keys.length !== Object.keys(b).length) return false
  return keys.every(key => Object.hasOwn(b, key) && isPlainlyEqual(a[key], b[key], depth + 1))
}

const withShortcut = compare => (found, wanted, options) =>
  isPlainlyEqual(found, wanted, 0) ? { match: true, diff: '' } : compare(found, wanted, options)

export const same = withShortcut(original.same)
export const strict = withShortcut(original.strict)
