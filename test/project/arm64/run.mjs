// node test/project/arm64/run.mjs [kind or file …]: tests the arm64 build under qemu-user. A file that starts the built
// server stays on this processor, and only its servers are emulated. Any other is emulated as a whole.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { Parser } from 'tap-parser'
import { compileTests } from '../../../scripts/compile-tests.mjs'
import { countCases } from '../../../scripts/count-cases.mjs'
import { exitOnInstallError, root, runStep } from '../../../scripts/install/steps.mjs'
import { requirePackages, TEST_TOOLS } from '../../../scripts/install/system-packages.mjs'
import { inLanes } from '../../../scripts/lanes.mjs'
import { buildArm64 } from '../../../scripts/release/arm64.mjs'
import { testFiles } from '../../../scripts/test-files.mjs'
import { emulatedNode } from './emulator.mjs'

const TIMEOUT_MS = Number(process.env.TEST_TIMEOUT_S ?? 3600) * 1000
const named = (...names) => names.map(name => `test/${name}.test.ts`)
const KINDS = {
  wire: testFiles(root, 'test/compatibility/wire'),
  script: [
    ...testFiles(root, 'test/unit/scripting'),
    ...named('unit/native/lua', 'compatibility/differential/scripts', 'compatibility/differential/lua51'),
  ],
  format: [
    'test/project/arm64/move-data.ts',
    ...testFiles(root, 'test/compatibility/formats'),
    ...named('unit/native/crc32c', 'unit/rdb/crc64'),
  ],
  crash: named('fault/crash', 'fault/script-crash'),
}

async function prepare() {
  await requirePackages(TEST_TOOLS, 'to run the tests')
  await runStep('building for x86-64', process.execPath, ['scripts/install.mjs'])
  await buildArm64()
  return emulatedNode()
}

const { node, modules } = await prepare().catch(exitOnInstallError)
const moduleOf = await compileTests(root, join(root, '.compiled'))
// dist/millrace.js finds its Node in PATH.
const env = { ...process.env, PATH: `${dirname(node)}:${process.env.PATH}`, NODE_PATH: modules, TAP_TIMEOUT: '0' }
env.EMULATED = '1'
delete env.NODE_EXTRA_CA_CERTS
const total = { passed: 0, failed: 0, skipped: 0 }

/** The emulator's memory grows with each store that a process has opened, so each version gets its own process. */
function variantsOf(file) {
  if (file !== 'test/compatibility/formats/fixtures.test.ts') return [{}]
  return readdirSync(join(root, 'test/compatibility/formats'), { recursive: true })
    .flatMap(name => /version-(\d+)\.tar\.br$/.exec(name)?.[1] ?? [])
    .map(FORMAT_VERSION => ({ FORMAT_VERSION }))
}

async function run(file, variables) {
  const startsServer = /\/(start-server|wire-pair)\.js'/.test(readFileSync(join(root, file), 'utf8'))
  const options = {
    cwd: root,
    env: { ...env, ...variables },
    stdio: ['ignore', 'pipe', 'inherit'],
    timeout: TIMEOUT_MS,
    killSignal: 'SIGKILL',
  }
  const child = spawn(startsServer ? process.execPath : node, [moduleOf(file)], options)
  const parser = new Parser()
  const counts = countCases(parser, file)
  let output = ''
  child.stdout.on('data', chunk => (output += chunk)).pipe(parser)
  const [[status]] = await Promise.all([once(child, 'close'), once(parser, 'complete')])
  const failed = counts.failures.length || Number(status !== 0)
  const name = [file, ...Object.entries(variables).map(pair => pair.join('='))].join(' ')
  console.log(
    `${failed ? 'FAILED' : 'ok'} ${name}, ${startsServer ? 'servers' : 'all'} emulated: ${counts.passed} passed`,
  )
  for (const skip of counts.skips) console.log(`    skipped: ${skip}`)
  if (failed) console.log(output.replace(/^ *ok \d.*\n/gm, '').replace(/^/gm, '    '))
  total.passed += counts.passed
  total.failed += failed
  total.skipped += counts.skips.length
}

const asked = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(KINDS)
const files = asked.flatMap(name => KINDS[name] ?? name)
await inLanes(files.flatMap(file => variantsOf(file).map(variables => () => run(file, variables))))
console.log(`${total.passed} passed, ${total.failed} failed, ${total.skipped} skipped`)
process.exit(total.failed === 0 && total.passed > 0 ? 0 : 1)
