// Runs one process of tests, with one file or several, and charges each result to its file.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { Parser } from 'tap-parser'
import { countCases, sumOfCounts } from './count-cases.mjs'
import { childCpuSeconds } from './lanes.mjs'

// With every core busy, more of V8's helper threads only wait for each other, which costs an eighth of the CPU time.
const ONE_HELPER_THREAD = '--v8-pool-size=1'
// V8 starts with a small young generation, whose many collections cost a short test process a tenth of its CPU time.
const LARGE_YOUNG_GENERATION = '--min-semi-space-size=32'
const SHARED_PROGRAM = 'test/support/shared-process.ts'

/**
 * @typedef {object} Settings
 * @property {string} root the working directory
 * @property {NodeJS.ProcessEnv} env
 * @property {number} timeoutMs the time limit of each file
 * @property {import('./unrun-cases.js').RunRecord} record receives the names of the cases
 * @property {(file: string) => string} [moduleOf] finds a compiled module; without it the files run from source
 * @property {string} [suffix] follows a file's path in its name
 */

/**
 * @typedef {object} Outcome
 * @property {import('./count-cases.mjs').Counts} counts
 * @property {string[]} unrun the files that did not begin
 * @property {string} output what the process printed since its last file began
 * @property {number} cpuSeconds
 * @property {[file: string, cpuSeconds: number][]} costs of the files that began, with the programs that they started
 */

/**
 * @param {string[]} files
 * @param {Settings} settings
 */
function start(files, { root, env, moduleOf }) {
  const pathOf = moduleOf ?? (file => file)
  const isShared = files.length > 1
  const TEST_FILES = isShared ? JSON.stringify(files.map(name => ({ name, path: pathOf(name) }))) : undefined
  const args = [
    ONE_HELPER_THREAD,
    LARGE_YOUNG_GENERATION,
    ...(moduleOf ? [] : ['--import', 'tsx']),
    pathOf(isShared ? SHARED_PROGRAM : files[0]),
  ]
  // The tap library's own time limit is off, because the one here covers a whole file.
  return spawn(process.execPath, args, {
    cwd: root,
    env: { ...env, TEST_FILES, TAP_TIMEOUT: '0' },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
}

/**
 * A crash or a time-out counts as a failure of the last file that began. The process starts no file after a failure.
 * @param {string[]} files
 * @param {Settings} settings
 * @returns {Promise<Outcome>}
 */
export async function runProcess(files, settings) {
  const { timeoutMs, record, suffix = '' } = settings
  const child = start(files, settings)
  const timer = setTimeout(() => child.kill('SIGKILL'), timeoutMs)
  const parser = new Parser()
  const ofFiles = []
  const begin = stream => {
    timer.refresh()
    ofFiles.push(countCases(stream, files[ofFiles.length] + suffix, record))
  }
  if (files.length === 1) begin(parser)
  else parser.on('child', begin)
  let output = ''
  let cpuSeconds = 0
  child.on('exit', () => (cpuSeconds = childCpuSeconds()))
  child.stdout.on('data', chunk => (output += chunk)).pipe(parser)
  child.stderr.on('data', chunk => (output += chunk))
  const [[code, signal], [{ ok }]] = await Promise.all([once(child, 'close'), once(parser, 'complete')])
  clearTimeout(timer)

  const headingAt = file => output.indexOf(`# File: ${file}\n`)
  const last = Math.max(
    0,
    files.findLastIndex(file => headingAt(file) >= 0),
  )
  const counts = sumOfCounts(ofFiles)
  if (child.killed) counts.failures.push(`${files[last]}${suffix} > not done after ${timeoutMs / 1000} s`)
  if ((code !== 0 || !ok) && counts.failures.length === 0) {
    counts.failures.push(`${files[last]}${suffix} > ended with ${code ?? signal}`)
  }
  const earlier = Array.from(output.matchAll(/^# CPU seconds: (.+)$/gm), ([, seconds]) => Number(seconds))
  const spent = [0, ...earlier.slice(0, last), cpuSeconds]
  return {
    counts,
    unrun: files.slice(last + 1),
    output: output.substring(headingAt(files[last])),
    cpuSeconds,
    costs: files.slice(0, last + 1).map((file, i) => [file, spent[i + 1] - spent[i]]),
  }
}
