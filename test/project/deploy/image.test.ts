// The Dockerfile's entry point and variables, with each way to start a container.

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { MAIN } from '../../../bench/harness/programs.js'
import { MILLRACE_VERSION } from '../../../src/base/version.js'
import { NodeClient } from '../../cluster/client.js'
import { reservePort } from '../../support/ports.js'
import { SLOW } from '../../support/slow.js'
import { textOf } from '../../support/sources.js'
import { tempDir } from '../../support/temp-dir.js'
import { runContainer, startContainer } from './container.js'
import type { ContainerSpec } from './container.js'

t.test('flags, a configuration file, another entry point and a tool all use the volume', SLOW, async t => {
  const [root, port] = [tempDir(t), await reservePort()]
  const files = { '/etc/millrace/own.conf': `port ${port}\n` }
  const starts: Omit<ContainerSpec, 'root'>[] = [
    { args: ['--port', String(port)] },
    { args: ['/etc/millrace/own.conf'], files },
    { entrypoint: ['millrace'], args: ['/etc/millrace/own.conf'] },
  ]
  for (const [i, start] of starts.entries()) {
    const server = await startContainer(t, { root, ...start })
    const client = new NodeClient(port)
    t.equal(await client.call('INCR', 'starts'), i + 1)
    t.same(await client.call('CONFIG', 'GET', 'bind'), ['bind', '127.0.0.1'], "the image's, not the built-in one")
    await server.kill('SIGTERM')
  }
  t.match(await runContainer({ root, args: ['check', '/data'] }), { status: 0 })

  const { status, output } = await runContainer({
    root,
    entrypoint: ['env', '-u', 'MILLRACE_DEFAULT_DIR', MAIN],
    args: ['--port', String(port)],
  })
  t.same([status, /is a data directory, but dir is not set/.test(output)], [1, true], output)
  t.notOk(readdirSync(join(root, 'data')).includes('data'), 'no empty server is begun inside the data')
})

t.test('a variable is one unquoted value, gives way to a file or flag, and is named when wrong', SLOW, async t => {
  const [root, port] = [tempDir(t), await reservePort()]
  const password = `--a "b" #é\\`
  const env = {
    MILLRACE_DEFAULT_REQUIREPASS: password,
    MILLRACE_DEFAULT_PORT: String(port),
    MILLRACE_DEFAULT_TCP_KEEPALIVE: '1',
    MILLRACE_DEFAULT_TIMEOUT: '1',
    MILLRACE_DEFAULT_INCLUDE: '/etc/millrace/more.conf',
  }
  const files = { '/etc/millrace/own.conf': 'timeout 200\n', '/etc/millrace/more.conf': 'hz 30\n' }
  await startContainer(t, { root, env, files, args: ['/etc/millrace/own.conf', '--tcp-keepalive', '100'] })
  const client = new NodeClient(port)
  t.teardown(() => client.close())
  await t.rejects(client.call('PING'), /NOAUTH/)
  await client.call('AUTH', Buffer.from(password))
  const get = async (name: string): Promise<string> => (await client.call<string[]>('CONFIG', 'GET', name))[1]
  t.same(await Promise.all(['tcp-keepalive', 'timeout', 'hz'].map(get)), ['100', '200', '30'])
  const wrong = await runContainer({ root, args: [], env: { MILLRACE_DEFAULT_REQUIRE_PASS: 'x' } })
  t.match(wrong, { status: 1, output: /environment variable MILLRACE_DEFAULT_REQUIRE_PASS/ })
})

t.test("the deployment files and the lock file have the package's version", async t => {
  const versions = [
    ...textOf('deploy/helm/millrace/Chart.yaml').matchAll(/^(?:appV|v)ersion: (.*)/gm),
    ...textOf('deploy/compose.yaml').matchAll(/image: millrace:(.*)/g),
    ...textOf('package-lock.json').matchAll(/"name": "millrace",\s+"version": "(.*)"/g),
  ]
  t.same(
    versions.map(match => match[1]),
    Array(5).fill(MILLRACE_VERSION),
  )
})
