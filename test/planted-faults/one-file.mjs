// node one-file.mjs FILE: runs a test file up to its first failure, and prints the result as JSON.

import { emptyRecord } from '../../scripts/count-cases.mjs'
import { runProcess } from '../../scripts/test-process.mjs'

/** As in scripts/test.mjs. */
const timeoutMs = 300_000

const env = { ...process.env, TAP_BAIL: '1' }
const { counts } = await runProcess([process.argv[2]], { root: process.cwd(), env, timeoutMs, record: emptyRecord() })
console.log(JSON.stringify({ failure: counts.failures[0] }))
