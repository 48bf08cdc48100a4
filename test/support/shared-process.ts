// The program that runs several test files in one process. TEST_FILES holds their names and modules as JSON, because
// tap would put arguments into the name of every test and of its t.testdir().

import { pathToFileURL } from 'node:url'
import { childCpuSeconds } from '../../scripts/lanes.mjs'
import { runFile } from './tap.js'

const files = JSON.parse(process.env.TEST_FILES!) as { name: string; path: string }[]
delete process.env.TEST_FILES

let childSeconds = 0
for (const { name, path } of files) {
  // tap holds its own heading back until the first result, which a crash may prevent.
  console.log(`# File: ${name}`)
  // A failed file may leave anything behind, so the runner gives the remaining files a new process.
  if (!(await runFile(name, pathToFileURL(path).href))) break
  const { user, system } = process.cpuUsage()
  childSeconds += childCpuSeconds()
  console.log(`# CPU seconds: ${((user + system) / 1e6 + childSeconds).toFixed(2)}`)
}
