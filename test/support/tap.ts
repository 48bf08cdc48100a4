// The shared test object. tsconfig.json and scripts/compile-tests.mjs resolve 'tap' to this module.

import root from 'original-tap'
import type { Test } from 'original-tap'
import { selectCases } from './case-selection.js'
import { compareStrictly } from './strict-comparisons.js'

export type { Test }

/** The test that stands for the running file: the root, or a subtest of the root where files share a process. */
let file: Test = root
export { file as default }

compareStrictly(root)
selectCases(root, () => file)

/** Runs a test file as a subtest, up to the end of its teardowns. Returns whether the process has seen no failure. */
export async function runFile(name: string, url: string): Promise<boolean> {
  await root.test(name, { isFile: true }, async t => {
    file = t
    await import(url)
  })
  return root.passing()
}
