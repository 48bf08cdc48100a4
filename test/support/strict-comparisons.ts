// Closes two gaps in tap's comparisons: they take 1 for '1', and the partial ones take any array for [].

import type { Test } from 'original-tap'

const PARTIAL = ['has', 'hasStrict', 'match', 'matchStrict'] as const
const COMPARISONS = ['same', 'matchOnly', ...PARTIAL] as const

type Comparison = (found: unknown, wanted: unknown, ...rest: unknown[]) => boolean

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null
const isIterable = (value: unknown): value is Iterable<unknown> => isObject(value) && Symbol.iterator in value
const isCoerced = (found: unknown, wanted: unknown): boolean => !isObject(found) && found == wanted && found !== wanted
const shown = (value: unknown): string => (value == null ? String(value) : `the ${typeof value} '${String(value)}'`)

/** Yields each part of `wanted` as its key, the part of `found` that tap compares it with, and the part itself. */
function* partsOf(found: unknown, wanted: object): Generator<[unknown, unknown, unknown]> {
  if (wanted instanceof Set || wanted instanceof Map) {
    if (!(found instanceof Set || found instanceof Map)) return
    for (const key of wanted.keys()) {
      if (!found.has(key)) for (const other of found.keys()) yield ['key', other, key]
      else if (wanted instanceof Map && found instanceof Map) yield [key, found.get(key), wanted.get(key)]
    }
  } else if (Array.isArray(wanted)) {
    // An iterator gives its items only once, and tap needs them.
    const items = isIterable(found) && !('next' in found) ? [...found] : []
    for (let i = 0; i < wanted.length; i++) if (items[i] !== wanted[i]) yield [i, items[i], wanted[i]]
  } else if (!ArrayBuffer.isView(wanted)) {
    for (const [key, part] of Object.entries(wanted)) yield [key, isObject(found) ? found[key] : undefined, part]
  }
}

/** Describes the first place where tap would be too lenient. `parents` ends the walk at a cycle. */
function flawOf(found: unknown, wanted: unknown, isPartial: boolean, parents: object[] = []): string | undefined {
  if (!isObject(wanted)) return isCoerced(found, wanted) ? ` is ${shown(found)}, not ${shown(wanted)}` : undefined
  if (isPartial && Array.isArray(wanted) && wanted.length === 0) return ' would match [] with any items; use t.same'
  if (found === wanted || parents.includes(wanted)) return undefined
  parents.push(wanted)
  for (const [key, foundPart, wantedPart] of partsOf(found, wanted)) {
    const flaw = flawOf(foundPart, wantedPart, isPartial, parents)
    if (flaw !== undefined) return `[${String(key)}]${flaw}`
  }
  parents.pop()
  return undefined
}

/** Applies to `t` and to every subtest that is added later. */
export function compareStrictly(t: Test): void {
  for (const name of COMPARISONS) {
    const compare = t[name] as Comparison
    const isPartial = PARTIAL.some(partial => partial === name)
    const value: Comparison = (found, wanted, ...rest) => {
      // tap reports the caller of this function as the place of a failure.
      t.currentAssert = value
      const flaw = flawOf(found, wanted, isPartial)
      if (flaw === undefined) return compare(found, wanted, ...rest)
      return t.fail(`${typeof rest[0] === 'string' ? `${rest[0]}: ` : ''}value${flaw}`)
    }
    Object.defineProperty(t, name, { value })
  }
  t.on('subtestAdd', subtest => compareStrictly(subtest as Test))
}
