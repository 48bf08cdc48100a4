// The image service of the examples, over HTTP, and its own unit test.

import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { ROOT } from '../../support/sources.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { startProgram } from '../docs/running-program.js'

t.test('an order is added once, and ends with the files of its children', SLOW, async t => {
  const server = await startServer()
  t.teardown(async () => void (await server.stop()))
  const service = startProgram(
    t,
    [process.execPath, 'examples/images/service.mjs', String(server.port), tempDir(t)],
    '',
  )
  await service.until(() => service.lines().length > 0)
  const url = `${service.lines()[0]}/orders/4711`
  const put = async (query: string) => (await fetch(`${url}?${query}`, { method: 'PUT' })).status
  const order = async () => (await (await fetch(url)).json()) as { state: string; result: { path: string }[] }
  t.equal((await fetch(url)).status, 404)
  t.strictSame([await put('width=0'), await put('width=32&width=64'), await put('width=8')], [400, 202, 200])
  await service.until(async () => (await order()).state === 'done')
  t.has(await order(), { attempt: 1, progress: 100 })
  const heads = (await order()).result.map(({ path }) => readFileSync(path, 'latin1').split('\n')[0])
  t.strictSame(heads, ['P5 32 32 255', 'P5 64 64 255'])
  t.equal(await service.stop(), 0)
})

t.test('the unit test passes', SLOW, async t => {
  t.match(
    execFileSync(process.execPath, ['--test', 'examples/images/order.test.mjs'], { cwd: ROOT }).toString(),
    /pass 1/,
  )
})
