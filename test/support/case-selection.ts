// Leaves out the slow cases if TEST_CASES is 'quick', and the quick cases if it is 'slow'.

import type { Test } from 'original-tap'

type Body = (t: Test) => unknown
type Options = Test['options']

const selected = process.env.TEST_CASES ?? 'all'
// A test that starts other tests chooses their cases itself.
delete process.env.TEST_CASES
let areAllSlow = false

export function markAllCasesSlow(): void {
  areAllSlow = true
}

/** Applies to `t` and to every subtest that is added later. Only the direct subtests of a file are selected. */
export function selectCases(t: Test, runningFile: () => Test): void {
  const addTest = t.test
  const value = (name: string, ...rest: [Body] | [Options, Body]) => {
    const [given, body] = rest.length === 1 ? [{}, rest[0]] : rest
    // tap writes into the options, which many cases share. It would also give this line as the place of every test.
    const options: Options = { ...given, at: null }
    const kind = options.slow || areAllSlow ? 'slow' : 'quick'
    if (t !== runningFile()) {
      if (options.slow) throw new Error(`'${name}' is nested: mark its outermost test as SLOW instead`)
    } else if (!options.isFile && selected !== 'all' && selected !== kind) {
      // scripts/count-cases.mjs tells this reason from that of a real skip.
      options.skip = `left to the ${kind} run`
    }
    return addTest(name, options, body)
  }
  Object.defineProperty(t, 'test', { value })
  t.on('subtestAdd', subtest => selectCases(subtest as Test, runningFile))
}
