// Counts the test cases in a TAP stream. A case is a `t.test` without subtests, however many assertions it makes.
// Assertions beside subtests add a case only when one of them fails.

/** The reason that test/support/case-selection.ts gives. Such a case is neither passed nor skipped. */
const LEFT_OUT = /^left to the (quick|slow) run$/

/** @typedef {{ passed: number, failures: string[], skips: string[] }} Counts */

/**
 * Returns counts that fill as `parser` reads; `failures` and `skips` name the cases.
 * @param {import('./unrun-cases.js').RunRecord} [record] also fills, with names that carry no reason for a skip
 */
export function countCases(parser, file, record = emptyRecord()) {
  const counts = { passed: 0, failures: [], skips: [] }
  watch(parser, file, counts, record)
  return counts
}

/**
 * @param {Counts[]} all
 * @returns {Counts}
 */
export function sumOfCounts(all) {
  return {
    passed: all.reduce((sum, { passed }) => sum + passed, 0),
    failures: all.flatMap(({ failures }) => failures),
    skips: all.flatMap(({ skips }) => skips),
  }
}

export function emptyRecord() {
  return { passed: [], entered: [], skipped: [], leftOut: [] }
}

function watch(parser, name, counts, record) {
  let subtests = 0
  let passes = 0
  let failure
  let failuresBeforeSubtest
  parser.on('child', child => {
    subtests++
    failuresBeforeSubtest = counts.failures.length
    // The parser removes TAP's escapes from the name of a skipped test, but not from that of one that runs.
    watch(child, `${name} > ${child.name.replace(/\\([\\#])/g, '$1')}`, counts, record)
  })
  parser.on('assert', result => {
    // The line after a subtest repeats its result.
    const counted = failuresBeforeSubtest !== undefined && counts.failures.length > failuresBeforeSubtest
    failuresBeforeSubtest = undefined
    if (LEFT_OUT.test(result.skip)) {
      subtests++
      record.leftOut.push({ name: `${name} > ${result.name}`, reason: result.skip })
    } else if (result.skip || result.todo) {
      subtests++
      const [title, reason] = [`${name} > ${result.name}`, String(result.skip || result.todo)]
      counts.skips.push(`${title} (${reason})`)
      record.skipped.push({ name: title, parent: name, reason })
    } else if (result.ok) passes++
    else if (!counted) failure ??= result.name
  })
  parser.on('bailout', reason => (failure ??= `bail out: ${reason}`))
  parser.on('complete', ({ plan }) => {
    if (failure !== undefined || subtests > 0) record.entered.push(name)
    if (failure !== undefined) counts.failures.push(`${name} > ${failure}`)
    else if (subtests > 0) return
    else if (passes > 0) {
      counts.passed++
      record.passed.push(name)
    } else if (plan.skipAll && plan.skipReason && plan.skipReason !== 'no tests found') {
      counts.skips.push(`${name} > ${plan.skipReason}`)
      record.skipped.push({ name, reason: plan.skipReason })
    } else counts.failures.push(`${name} > asserts nothing`)
  })
}
