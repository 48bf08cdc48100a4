// The thread's side of reused-threads.mjs. It lies in the place of the program, whose bundle is beside it.

import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { Script } from 'node:vm'
import threads from 'node:worker_threads'

const require = createRequire(import.meta.url)
const filename = require.resolve('./reused-program.js')
const script = new Script(readFileSync(filename, 'latin1'), { filename, cachedData: readFileSync(`${filename}.v8`) })
const program = script.runInThisContext()
const { exit } = process

threads.parentPort.on('message', run => {
  const builtins = { 'node:worker_threads': { ...threads, ...run } }
  process.exit = code => (code === 0 ? threads.parentPort.postMessage('ended') : exit(code))
  program(name => builtins[name] ?? require(name), {}, import.meta.url)
})
