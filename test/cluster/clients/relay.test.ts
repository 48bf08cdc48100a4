// Pub/sub links and announced addresses in a cluster with TLS and ACL users.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'node:tls'
import t from 'tap'
import { makeCertificates, NEEDS_OPENSSL } from '../../unit/net/tls/fixture.js'
import { RespClient } from '../../support/resp-client.js'
import { tempDir } from '../../support/temp-dir.js'
import { needsEtcd, startCluster, until } from '../harness.js'
import { reservePort } from '../../support/ports.js'
import { createTwoShards } from './fixture.js'

t.setTimeout(600_000)
t.test('two nodes with TLS', { skip: needsEtcd.skip || NEEDS_OPENSSL.skip, timeout: 600_000 }, async t => {
  const dir = tempDir(t)
  makeCertificates(dir)
  const [cert, key, ca] = ['server.crt', 'server.key', 'ca.crt'].map(name => join(dir, name))
  const files = ['--tls-cert-file', cert, '--tls-key-file', key, '--tls-ca-cert-file', ca]
  const flags = '--tls-replication yes --masteruser peer --masterauth secret --cluster-announce-hostname localhost'
  const patience = ['--cluster-node-timeout', '120000']
  const cluster = await startCluster(t, {
    shards: 0,
    create: false,
    light: [0],
    args: [...files, ...patience, ...flags.split(' ')],
  })
  const tlsPorts = [await reservePort(), await reservePort()]
  const [from, to] = await Promise.all(tlsPorts.map(port => cluster.addNode(['--tls-port', String(port)])))
  await t.rejects(from.call('GET', 'a'), /CLUSTERDOWN Hash slot not served/)
  t.match(await from.info(), { cluster_state: 'fail', redis_mode: 'cluster' })

  await createTwoShards(cluster.store, [to, from])
  await cluster.healthy()

  const subscriber = await to.connect()
  await subscriber.text('SUBSCRIBE', 'news')
  const publishUntil = (what: string, look: () => unknown) =>
    until(what, () => from.call('PUBLISH', 'news', 'm').then(look))

  await t.test('a client is redirected to the kind of port that it uses', async t => {
    const identity = { cert: readFileSync(cert), key: readFileSync(key), ca: readFileSync(ca) }
    const secure = new RespClient(connect({ host: '127.0.0.1', port: tlsPorts[0], ...identity }))
    t.equal(await secure.text('GET', 'b'), `-MOVED 3300 127.0.0.1:${tlsPorts[1]}\r\n`)
    t.match(await secure.text('CLUSTER', 'SLOTS'), `:${tlsPorts[1]}\r\n`)
    await from.call('CONFIG', 'SET', 'cluster-preferred-endpoint-type', 'hostname')
    await t.rejects(from.call('GET', 'b'), { message: `MOVED 3300 localhost:${to.port}` })
  })

  await t.test('a link reports wrong credentials, and connects once they are right', async t => {
    await to.call('ACL', 'SETUSER', 'default', '-cluster|relay')
    await publishUntil('the failure is logged', () => from.log.includes('refuses masteruser and masterauth'))
    t.notMatch(from.log, /secret/)
    await to.call('ACL', 'SETUSER', 'peer', 'on', '>secret', '+cluster|relay', '&*')
    await publishUntil('a message arrives', async () => (await to.info()).cluster_stats_messages_received !== '0')
    t.match(String(await subscriber.reply()), /news/)
    t.match(await to.call('CLIENT', 'LIST'), new RegExp(`laddr=127.0.0.1:${tlsPorts[1]} .* user=peer`))
  })

  await t.test('a stopped node costs its peers a bounded buffer', async t => {
    const MIB = 1 << 20
    await from.call('CONFIG', 'SET', 'cluster-link-sendbuf-limit', MIB)
    to.pause()
    let mostBytes = 0
    await until('the link overflows', async () => {
      await from.call('PUBLISH', 'flood', Buffer.alloc(MIB))
      const info = await from.info()
      mostBytes = Math.max(mostBytes, Number(info.mem_cluster_links))
      return info.total_cluster_links_buffer_limit_exceeded !== '0'
    })
    t.ok(mostBytes > 0 && mostBytes < 3 * MIB, `${mostBytes} bytes were queued`)
    to.resume()
    const later = await to.connect()
    await later.text('SUBSCRIBE', 'later')
    let received = ''
    void later.reply().then(reply => (received = String(reply)))
    t.match(await until('the link is back', () => from.call('PUBLISH', 'later', 'm').then(() => received)), /later/)
  })
})
