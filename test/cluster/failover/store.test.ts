// The cluster store and the etcd client against a real etcd.

import t from 'tap'
import { EtcdClient } from '../../../src/cluster/etcd/client.js'
import { ClusterStore } from '../../../src/cluster/store.js'
import type { StoreOptions } from '../../../src/cluster/store.js'
import { needsEtcd, startEtcd, until } from '../harness.js'
import { reservePort } from '../../support/ports.js'
import { Network } from '../network.js'

t.test('bad options are refused without repeating secrets', async t => {
  for (const urls of ['', 'ftp://127.0.0.1', 'http://u:secret@127.0.0.1', 'http://127.0.0.1/v3', '127.0.0.1:1,']) {
    t.throws(() => new EtcdClient({ urls }), /^An etcd URL must be (?!.*secret)/)
  }
  t.throws(() => new ClusterStore({ urls: '127.0.0.1:1', name: 'a/b' }), /cluster name/)
  t.throws(() => new EtcdClient({ urls: 'https://127.0.0.1:1', caCertFile: 'missing.pem' }), /Cannot read/)
})

t.test('with etcd', needsEtcd, async t => {
  const etcd = await startEtcd(t, { args: ['--bcrypt-cost=4'] })
  const open = (name: string, options: Partial<StoreOptions> = {}) => {
    const store = new ClusterStore({ urls: etcd.urls, name, timeoutMs: 60_000, ...options })
    t.teardown(() => store.close())
    return store
  }
  const put = (store: ClusterStore, write: Record<string, object | undefined>) => store.update(() => ({ write }))
  const post = async (path: string, body: object, headers = {}) => {
    const response = await fetch(`${etcd.urls}/v3/${path}`, { method: 'POST', body: JSON.stringify(body), headers })
    if (!response.ok) throw new Error(await response.text())
    return (await response.json()) as { token: string }
  }

  await t.test('one of several racing transactions wins', async t => {
    const store = open('race')
    const basis = await store.refresh()
    const won = await Promise.all([0, 1, 2, 3, 4].map(n => store.commit(basis, { write: { x: { n } } })))
    t.equal(won.filter(Boolean).length, 1)
    t.same(store.topology.get('x'), { n: won.indexOf(true) })
    t.notOk(await store.commit(basis, { write: { y: {} }, unchanged: ['x'] }))
    t.equal((await open('rac').refresh()).records.size, 0)
  })

  await t.test('a view follows deletions and survives compaction', async t => {
    const [writer, reader] = [open('view'), open('view')]
    await put(writer, { a: {}, b: {} })
    t.equal(await reader.refresh(), await reader.refresh())
    const { revision } = await put(writer, { a: undefined, c: {} })
    await post('kv/compaction', { revision })
    t.same([...(await reader.refresh()).list('').keys()], ['b', 'c'])
    let signals = 0
    reader.etcd.watch('/millrace/view/', () => signals++).catch(() => undefined)
    const established = await until('the watch is established', () => signals)
    await put(writer, { d: {} })
    await until('it signals the change', () => signals > established)
  })

  await t.test('a dead lease is noticed and takes its record along', async t => {
    const store = open('lease')
    const lease = await store.etcd.grantLease(3600)
    await store.update(() => ({ write: { x: {} }, lease }))
    t.ok(await store.etcd.renewLease(lease))
    await store.etcd.revokeLease(lease)
    t.notOk(await store.etcd.renewLease(lease))
    t.equal((await store.refresh()).records.size, 0)
  })

  await t.test('closed and silent endpoints are passed over, but a sent transaction is not repeated', async t => {
    const network = new Network()
    t.teardown(() => network.close())
    const silent = await network.proxy(0, etcd.members[0].port)
    network.block([{ port: 0 }], etcd.members)
    const store = open('urls', { urls: `127.0.0.1:${await reservePort()},${etcd.urls}` })
    t.ok(await store.commit(store.topology, { write: { x: {} } }))
    const impatient = open('urls', { urls: `127.0.0.1:${silent},${etcd.urls}`, timeoutMs: 500 })
    await t.rejects(impatient.commit(store.topology, { write: { y: {} } }), /no answer/)
    t.same([...(await until('the next endpoint answers', () => impatient.refresh())).records.keys()], ['x'])
  })

  await t.test('a bad record is neither written nor adopted', async t => {
    const store = open('bad')
    const range = { from: 0, to: 5, shard: 's' }
    await t.rejects(put(store, { slots: { ranges: [range, range] } }), /malformed/)
    const good = await put(store, { slots: { ranges: [range] } })
    for (const value of ['', '[]', '{"version":1}', '{"version":2,"ranges":[]}']) {
      await store.etcd.transact([], [{ key: '/millrace/bad/slots', value }])
      await t.rejects(store.refresh(), /'slots' (is malformed|has the unknown version 2)/)
      t.equal(store.topology, good)
    }
  })

  await t.test('a view shows older records although the revision is higher', async t => {
    const [first, second] = [await startEtcd(t), await startEtcd(t)]
    const [writer, restored] = [first, second].map(({ urls }) => open('back', { urls }))
    await put(restored, { x: { n: 0 } })
    for (let n = 1; n < 20; n++) await put(open('other', { urls: second.urls }), { x: { n } })
    for (let n = 0; n < 3; n++) await put(writer, { x: { n } })
    const store = open('back', { urls: `${first.urls},${second.urls}` })
    store.follow()
    await until('it has the latest record', () => store.topology.get<{ n: number }>('x')?.n === 2)
    await first.members[0].kill()
    await until('it has the old record', () => store.topology.get<{ n: number }>('x')?.n === 0)
    t.equal(store.topology.revisionOf('x'), restored.topology.revisionOf('x'))
  })

  await t.test('a login works before authentication is enabled, and again when its token is revoked', async t => {
    const root = { name: 'root', password: 'secret' }
    const early = open('auth', { user: 'root', password: 'secret' })
    await put(early, { early: {} })
    await post('auth/user/add', root)
    await post('auth/role/add', { name: 'root' })
    await post('auth/user/grant', { user: 'root', role: 'root' })
    await post('auth/enable', {})
    t.same([...(await put(early, { late: {} })).records.keys()], ['early', 'late'])
    await t.rejects(open('auth').refresh(), /user name is empty/)
    await t.rejects(open('auth', { user: 'root', password: 'wrong' }).refresh(), /authentication failed/)
    const store = open('auth', { user: 'root', password: 'secret' })
    const basis = await store.refresh()
    await post('auth/user/changepw', root, { Authorization: (await post('auth/authenticate', root)).token })
    t.ok(await store.commit(basis, { write: { x: {} } }))
  })
})
