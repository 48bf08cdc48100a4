// Counts the test cases in a TAP stream. A case is a `t.test` without subtests, however many assertions it makes.
// Assertions beside subtests add a case only when one of them fails.

/** Returns counts that fill as `parser` reads; `failures` and `skips` name the cases. */
export function countCases(parser, file) {
  const counts = { passed: 0, failures: [], skips: [] }
  watch(parser, file, counts)
  return counts
}

function watch(parser, name, counts) {
  let subtests = 0
  let passes = 0
  let failure
  const skip = reason => counts.skips.push(`${name} > ${reason}`)
  let failuresBeforeSubtest
  parser.on('child', child => {
    subtests++
    failuresBeforeSubtest = counts.failures.length
    watch(child, `${name} > ${child.name}`, counts)
  })
  parser.on('assert', result => {
    // The line after a subtest repeats its result.
    const counted = failuresBeforeSubtest !== undefined && counts.failures.length > failuresBeforeSubtest
    failuresBeforeSubtest = undefined
    if (result.skip || result.todo) {
      subtests++
      skip(`${result.name} (${result.skip || result.todo})`)
    } else if (result.ok) passes++
    else if (!counted) failure ??= result.name
  })
  parser.on('bailout', reason => (failure ??= `bail out: ${reason}`))
  parser.on('complete', ({ plan }) => {
    if (failure !== undefined) counts.failures.push(`${name} > ${failure}`)
    else if (subtests > 0) return
    else if (passes > 0) counts.passed++
    else if (plan.skipAll && plan.skipReason && plan.skipReason !== 'no tests found') skip(plan.skipReason)
    else counts.failures.push(`${name} > asserts nothing`)
  })
}
