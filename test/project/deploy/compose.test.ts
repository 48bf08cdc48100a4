// deploy/compose.yaml as docker-compose resolves it. No Docker engine is used.

import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Http } from '../../server/http/fixture.js'
import { NodeClient } from '../../cluster/client.js'
import { until } from '../../cluster/harness.js'
import { reservePort } from '../../support/ports.js'
import { ROOT } from '../../support/sources.js'
import { tempDir } from '../../support/temp-dir.js'
import { needs, runContainer, startContainer } from './container.js'

const resolved = (MILLRACE_PASSWORD: string, MILLRACE_ARCHIVE = '') =>
  spawnSync('docker-compose', ['--file', join(ROOT, 'deploy/compose.yaml'), 'config', '--format', 'json'], {
    encoding: 'utf8',
    env: { ...process.env, MILLRACE_PASSWORD, MILLRACE_ARCHIVE },
  })

t.test('the service needs a password, keeps its data and passes its health check', needs('docker-compose'), async t => {
  t.match(resolved(''), { status: 1, stderr: /MILLRACE_PASSWORD/ })
  const { stdout, stderr } = resolved('a secret')
  t.equal(stderr, '')
  const { build, command, environment, healthcheck, ports, volumes } = JSON.parse(stdout).services.millrace
  t.ok(existsSync(join(build.context, build.dockerfile)))
  t.match(
    volumes,
    ['/data', '/archive', '/tmp', '/backup'].map(target => ({ type: 'volume', target })),
  )
  t.match(
    ports,
    [6379, 8080].map(target => ({ host_ip: '127.0.0.1', target })),
  )

  const [root, port] = [tempDir(t), await reservePort(2)]
  const onFreePort = (words: string[]): string[] => words.map(word => word.replace('8080', String(port + 1)))
  const check = () => runContainer({ root, entrypoint: onFreePort(healthcheck.test.slice(1)), args: [] })
  const archiving = JSON.parse(resolved('a secret', '/archive').stdout).services.millrace.environment
  for (const [starts, env, status] of [
    [1, environment, 'off'],
    [2, archiving, 'ok'],
  ]) {
    const server = await startContainer(t, { root, env, args: [...onFreePort(command), `--port=${port}`] })
    await until('it is healthy', async () => (await check()).status === 0)
    t.equal(await new Http(port + 1, { host: 'millrace:8080' }).status('/readyz'), 200, 'a neighbour reaches it')
    const client = new NodeClient(port)
    await t.rejects(client.call('INCR', 'starts'), /NOAUTH/)
    await client.call('AUTH', 'a secret')
    t.equal(await client.call('INCR', 'starts'), starts)
    await until(`the archive is ${status}`, async () =>
      (await client.call<string>('INFO', 'storage')).includes(`archive_status:${status}`),
    )
    await server.kill('SIGTERM')
  }
  t.match(await check(), { status: 1 })
})
