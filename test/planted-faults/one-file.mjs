// node one-file.mjs FILE TIMEOUT_MS: runs a test file up to its first failure, and prints the result as JSON.

import { writeSync } from 'node:fs'
import { emptyRecord } from '../../scripts/count-cases.mjs'
import { runProcess } from '../../scripts/test-process.mjs'

/** A server that outlives a killed test may hold its output open, so that runProcess() would never return. */
const GRACE_MS = 2000

const [file, limit] = process.argv.slice(2)
const timeoutMs = Number(limit)
const began = performance.now()

function finish(failure) {
  writeSync(1, JSON.stringify({ failure, isTimeout: failure !== undefined && performance.now() - began >= timeoutMs }))
  process.exit(0)
}

setTimeout(finish, timeoutMs + GRACE_MS, `${file} > not done after ${timeoutMs / 1000} s`)
const env = { ...process.env, TAP_BAIL: '1' }
const { counts } = await runProcess([file], { root: process.cwd(), env, timeoutMs, record: emptyRecord() })
finish(counts.failures[0])
