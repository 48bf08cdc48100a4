// The packed millrace-client under Bun and Deno, with Node as the reference. `npm run test:long -- runtimes` runs this.

import { copyFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { MILLRACE_VERSION } from '../../../src/base/version.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { ROOT, run } from './project.js'

const skip = !process.env.OTHER_RUNTIMES && 'OTHER_RUNTIMES is not set'
// The packages `bun` and `deno` take their programs from these, but need install scripts for that.
const BUN = `@oven/bun-linux-${process.arch === 'arm64' ? 'aarch64' : 'x64'}`
const DENO = `@deno/linux-${process.arch}-glibc`
const DENO_PERMISSIONS = ['--allow-env', '--allow-net=127.0.0.1', '--allow-sys=hostname']
const RUNTIMES = {
  Node: [process.execPath],
  Bun: [`node_modules/${BUN}/bin/bun`, '--no-install'],
  Deno: [`node_modules/${DENO}/deno`, 'run', '--cached-only', ...DENO_PERMISSIONS],
}

t.test('JobQueue on other runtimes', { skip }, async t => {
  const project = tempDir(t)
  const variables = { DENO_DIR: join(project, 'deno'), DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1', NO_COLOR: '1' }
  const packages = [`./millrace-client-${MILLRACE_VERSION}.tgz`, 'ioredis@6', `${BUN}@1.5`, `${DENO}@2.9`]
  writeFileSync(join(project, 'package.json'), '{}')
  copyFileSync(join(ROOT, 'test/project/install/runtime-cases.mjs'), join(project, 'cases.mjs'))
  run(ROOT, [process.execPath, 'scripts/pack-client.mjs', project])
  run(project, ['npm', 'install', '--no-audit', '--ignore-scripts', ...packages])
  const cases = run(project, [process.execPath, 'cases.mjs']).stdout.trim().split('\n')

  for (const [runtime, command] of Object.entries(RUNTIMES)) {
    await t.test(runtime, async t => {
      const server = await startServer({ args: ['--bind', '127.0.0.1'] })
      t.teardown(async () => void (await server.stop()))
      for (const name of cases) {
        // The program must exit by itself, which shows that close() leaves no socket or timer.
        const words = ['timeout', '--verbose', '180', ...command, 'cases.mjs', name, `redis://127.0.0.1:${server.port}`]
        await t.test(name, async t => t.has(run(project, words, variables), { stdout: 'passed\n', stderr: '' }))
      }
    })
  }
})
