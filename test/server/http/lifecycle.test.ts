// HTTP through recovery, replication, TLS and a failure of its thread.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Worker } from 'node:worker_threads'
import t from 'tap'
import { Logins } from '../../../src/http/backend/logins.js'
import '../../support/slow-setup.js'
import { makeCertificates, NEEDS_OPENSSL } from '../../unit/net/tls/fixture.js'
import { closingPort } from '../../support/closing-port.js'
import { startInProcess } from '../../support/in-process.js'
import { RespClient } from '../../support/resp-client.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { Proxy, startNode } from '../replication/harness.js'
import { eventually, Http, metric, onFreePort, startHttp } from './fixture.js'

t.test('an embedded server', async t => {
  const built = (path: string) => import(new URL(`../../../dist/${path}`, import.meta.url).href)
  const millrace: typeof import('../../../src/index.js') = await built('index.js')
  const { Loading }: typeof import('../../../src/recovery/loading.js') = await built('recovery/loading.js')
  const lines: string[] = []
  const log = millrace.createLog('notice', { write: line => void lines.push(line) })
  const workers: Worker[] = []
  process.on('worker', worker => worker.on('message', message => message?.kind === 'listening' && workers.push(worker)))
  const { run: load } = Loading.prototype
  const [server, http] = await onFreePort(httpPort => {
    Loading.prototype.run = async function (steps) {
      Loading.prototype.run = load
      const early = new Http(httpPort)
      t.equal(await early.reaches('recovering'), 503)
      t.equal(await early.status('/healthz'), 200)
      t.equal(await early.status('/api/groups'), 503)
      t.equal(metric(await early.text('/metrics'), 'state{state="recovering"}'), 1)
      return load.call(this, steps)
    }
    return millrace.startServer({ port: 0, dir: tempDir(t), httpPort, log })
  })
  t.teardown(() => server.close())
  const client = await RespClient.connect(server.port)

  await t.test('protected mode and the number of logins', async t => {
    const { server } = await startInProcess(t, tempDir(t))
    const logins = new Logins(server)
    const remote = { ip: '192.0.2.1', port: 1 }
    t.throws(() => logins.checkProtectedMode(remote), /Protected mode/)
    server.config.set([['protected-mode', 'no']])
    t.doesNotThrow(() => logins.checkProtectedMode(remote))
    const tokens = Array.from({ length: 100 }, () => logins.logIn(remote, '', ''))
    t.same(
      tokens.filter(token => logins.identify({ ...remote, token })),
      tokens.slice(-64),
    )
  })

  await t.test('a failed thread is replaced, and logins survive', async t => {
    const session = await http.logIn('', '')
    await workers[0].terminate()
    t.equal(await client.text('PING'), '+PONG\r\n')
    t.has(await eventually(() => session.get('/api/session')), { loggedIn: true })
    t.match(lines.join(), /Restarting HTTP/)
  })

  await t.test('a replica is not ready until it follows its primary, which reports its lag', async t => {
    const primary = await startHttp(t, ['--rename-command', 'XTRIM', 'hidden'])
    await primary.run('XADD jobs * a 1', 'XGROUP CREATE jobs g 0')
    const trim = { db: 0, stream: 'jobs', maxLen: 0 }
    await t.rejects(primary.http.post('/api/trim', trim), /403.*renamed/)
    await client.text('REPLICAOF', '127.0.0.1', await closingPort(t))
    t.equal(await http.reaches('syncing'), 503)
    await client.text('REPLICAOF', '127.0.0.1', primary.server.port)
    t.equal(await http.reaches('ready'), 200)
    await eventually(async () => (await http.get('/api/groups')).groups[0].lag === 1)
    await t.rejects(http.post('/api/trim', trim), /409.*READONLY/)
    const lag = `replication_lag_records{replica="127.0.0.1:${server.port}"}`
    await eventually(async () => metric(await primary.http.text('/metrics'), lag) === 0)
    t.has((await http.get('/api/cluster')).shards[0].nodes, [{ role: 'primary' }, { role: 'replica', self: true }])
  })

  await t.test('a halted replica says what it waits for', async t => {
    const [primary, emptied] = [await startNode(t), await startNode(t)]
    const proxy = await Proxy.start(t, primary.port)
    await primary.say('SET k v')
    await client.text('REPLICAOF', '127.0.0.1', proxy.port)
    await eventually(async () => (await client.text('EXISTS', 'k')) === ':1\r\n')
    proxy.cut(emptied.port)
    await eventually(async () => (await client.text('INFO', 'replication')).includes('master_link_halted:1'))
    await eventually(async () => /"syncing".*waits for REPLICAOF/.test((await http.send('/readyz')).text))
    t.equal(await http.status('/readyz'), 503)
  })

  await t.rejects(startServer({ args: ['--http-port', String(http.port)], dir: tempDir(t) }), /exited with 1/)
  await server.close()
  t.equal(workers.at(-1)!.threadId, -1, 'closing ends the thread')
})

t.test('HTTPS follows the tls- directives', NEEDS_OPENSSL, async t => {
  const dir = tempDir(t)
  makeCertificates(dir)
  const flags = '--http-tls yes --tls-cert-file server.crt --tls-key-file server.key --tls-ca-cert-file ca.crt'
  const { http, run } = await startHttp(t, `${flags} --http-allowed-hosts queue.test`.split(' '), dir)
  const [ca, cert, key] = ['ca.crt', 'alice.crt', 'alice.key'].map(name => readFileSync(join(dir, name)))
  const anonymous = new Http(http.port, { host: 'queue.test' }, { ca, checkServerIdentity: () => undefined })
  const alice = new Http(http.port, {}, { ...anonymous.tls, cert, key })
  await t.rejects(http.send('/healthz'))
  await t.rejects(anonymous.send('/healthz'))
  t.match((await alice.send('/api/login', { user: '', password: '' })).headers['set-cookie'], [/; Secure/])
  await run('CONFIG SET tls-auth-clients no')
  t.equal(await anonymous.reaches('ready'), 200)
})
