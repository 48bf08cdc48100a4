// The libraries' signatures accept the clients and options of ioredis 5 and 6, and typed payloads and handlers.

import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { SLOW } from '../../../test/support/slow.js'

const TSC = fileURLToPath(new URL('bin/tsc', import.meta.resolve('typescript/package.json')))
const OPTIONS = '--ignoreConfig --noEmit --skipLibCheck --strict --module nodenext --lib esnext --types node'.split(' ')

t.test('client-types.ts compiles', SLOW, async t => {
  const files = ['client-types.ts', 'delivery-types.ts'].map(name => fileURLToPath(new URL(name, import.meta.url)))
  const result = spawnSync(process.execPath, [TSC, ...OPTIONS, ...files], { encoding: 'utf8' })
  t.has(result, { stdout: '', stderr: '', status: 0 })
})
