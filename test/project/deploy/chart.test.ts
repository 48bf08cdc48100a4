// The Helm chart: what it renders, and the rendered pods as local processes on loopback addresses.

import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { Cluster, Redis } from 'ioredis'
import t from 'tap'
import { Gateway } from '../../../src/cluster/etcd/gateway.js'
import { ClusterStore } from '../../../src/cluster/store.js'
import { needsEtcd, startEtcd, until } from '../../cluster/harness.js'
import { reservePort } from '../../support/ports.js'
import type { WatchedProcess } from '../../support/watched-process.js'
import { makeCertificates, NEEDS_OPENSSL } from '../../unit/net/tls/fixture.js'
import { textOf } from '../../support/sources.js'
import { tempDir } from '../../support/temp-dir.js'
import type { Teardown } from '../../support/temp-dir.js'
import { needs } from './container.js'
import { helm, Release } from './release.js'
import type { Manifest } from './release.js'

const needsHelm = needs('helm')
const password = `a "secret" #1`
const auth = { existingSecret: 'login' }
const SECRETS = { login: { password } }
const KEYS = ['a', 'b', 'c', 'd']
const UNUSED_ETCD = { endpoints: ['http://127.0.0.1:1'] }

const selects = (selector: Manifest, { spec }: Manifest): boolean =>
  Object.entries(selector).every(([label, value]) => spec.template.metadata.labels[label] === value)

t.test('helm accepts the chart, and refuses values that could not work', needsHelm, async t => {
  for (const enabled of [false, true]) {
    t.match(helm(['lint', '--strict'], { auth, cluster: { enabled, etcd: UNUSED_ETCD } }), '0 chart(s) failed')
  }
  for (const [values, error] of [
    [{}, /auth.existingSecret must name/],
    [{ auth, cluster: { enabled: true } }, /cluster.etcd.endpoints must list/],
    [{ auth, cluster: { enabled: true, etcd: { ...UNUSED_ETCD, user: 'u' } } }, /needs cluster.etcd.passwordSecret/],
    [{ auth, cluster: { shard: 2 } }, /shard/],
    [{ auth, memoryBudget: '1Gi' }, /memoryBudget/],
  ] as const) {
    t.throws(() => helm(['template', 'jobs'], values), error)
  }
})

t.test(
  'each shard has its own disruption budget and anti-affinity, and the Services select all',
  needsHelm,
  async t => {
    const release = new Release(t, { auth, cluster: { enabled: true, shards: 3, etcd: UNUSED_ETCD } }, SECRETS)
    const sets = release.all('StatefulSet')
    const selected = (selector: Manifest): Manifest[] =>
      [...sets, ...release.all('Job')].filter(owner => selects(selector, owner))
    t.equal(release.pods.length, 9)
    for (const set of sets) {
      const { spec: budget } = release.named('PodDisruptionBudget', set.metadata.name)
      const [term] = set.spec.template.spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution
      for (const { matchLabels } of [set.spec.selector, budget.selector, term.labelSelector]) {
        t.same(selected(matchLabels), [set])
      }
      t.equal(budget.maxUnavailable, 1)
      t.ok(set.spec.minReadySeconds > 30, "an update outlasts CoreDNS's cache")
      t.has(release.named('Service', set.spec.serviceName).spec, { clusterIP: 'None', publishNotReadyAddresses: true })
    }
    for (const service of release.all('Service')) t.same(selected(service.spec.selector), sets)
  },
)

t.test('only a budget that lets all pods go always allows the eviction of unready ones', needsHelm, async t => {
  for (const [enabled, replicas, maxUnavailable, policy] of [
    [false, 2, 1, 'AlwaysAllow'],
    [false, 2, 0, undefined],
    [true, 0, 1, 'AlwaysAllow'],
    [true, 1, 1, undefined],
    [true, 1, 2, 'AlwaysAllow'],
  ] as const) {
    const values = { auth, cluster: { enabled, replicas, etcd: UNUSED_ETCD }, podDisruptionBudget: { maxUnavailable } }
    const [{ spec }] = new Release(t, values, SECRETS).all('PodDisruptionBudget')
    t.equal(spec.unhealthyPodEvictionPolicy, policy, JSON.stringify(values))
  }
})

t.test('one node passes its probes and keeps its data on its volume and in its archive', needsHelm, async t => {
  const port = await reservePort(2)
  const config = 'appendfsync always\ntimeout 77\n'
  const release = new Release(
    t,
    { auth, port, httpPort: port + 1, config, archive: { existingClaim: 'bucket' } },
    SECRETS,
  )
  const [pod] = release.pods
  t.same([release.pods.length, release.all('Job')], [1, []])
  for (const starts of [1, 2]) {
    const server = await release.start(pod, `127.0.0.${starts}`)
    await release.ready(pod)
    const client = new Redis({ host: `127.0.0.${starts}`, port, password })
    await until('the archive has a base', async () => (await client.info('storage')).includes('archive_status:ok'))
    t.equal(await client.incr('starts'), starts)
    t.same(await client.config('GET', 'timeout'), ['timeout', '77'])
    client.disconnect()
    await server.kill('SIGTERM')
  }
  t.match(readFileSync(join(release.volumeOf(pod), 'FORMAT'), 'utf8'), /millrace/)
  const { output } = await release.exec(pod, 'millrace history /archive/jobs-millrace --key starts --all'.split(' '))
  t.equal(output.match(/INCR\w* starts/gi)?.length, 2, output)
})

/** An etcd with TLS and a login, and the Secrets for it. */
async function guardedEtcd(t: Teardown) {
  const dir = tempDir(t)
  makeCertificates(dir)
  const [caCertFile, cert, key] = ['ca.crt', 'server.crt', 'server.key'].map(name => join(dir, name))
  const args = ['--cert-file', cert, '--key-file', key, '--bcrypt-cost', '4']
  const { urls } = await startEtcd(t, { scheme: 'https', args })
  const gateway = new Gateway({ urls, caCertFile, timeoutMs: 60_000 })
  await until('etcd serves', () => gateway.call('auth/user/list', {}, true))
  await gateway.call('auth/user/add', { name: 'root', password: 'etcd secret' }, false)
  await gateway.call('auth/role/add', { name: 'root' }, false)
  await gateway.call('auth/user/grant', { user: 'root', role: 'root' }, false)
  await gateway.call('auth/enable', {}, false)
  gateway.close()
  const store = new ClusterStore({
    urls,
    caCertFile,
    user: 'root',
    password: 'etcd secret',
    name: 'queues.jobs-millrace',
  })
  t.teardown(() => store.close())
  return {
    store,
    etcd: { endpoints: [urls], user: 'root', passwordSecret: 'etcd', tlsSecret: 'tls' },
    secrets: { ...SECRETS, etcd: { password: 'etcd secret' }, tls: { 'ca.crt': readFileSync(caCertFile, 'utf8') } },
  }
}

const skip = needsHelm.skip || needsEtcd.skip || NEEDS_OPENSSL.skip
t.test('a cluster forms, and survives new addresses, stale names and the loss of a volume', { skip }, async t => {
  const [port, { store, etcd, secrets }] = await Promise.all([reservePort(2), guardedEtcd(t)])
  const cluster = { enabled: true, shards: 2, replicas: 1, etcd }
  const values = { auth, port, httpPort: port + 1, cluster }
  const release = new Release(t, values, secrets)
  const { pods } = release
  const startAll = (firstAddress: number) =>
    Promise.all(pods.map((pod, i) => release.start(pod, `127.0.0.${firstAddress + i}`)))
  const incrementAll = async (): Promise<number[]> => {
    for (const pod of pods) await release.ready(pod)
    const natMap = Object.fromEntries(
      pods.map(pod => [`${pod.dnsName}:${port}`, { host: release.addresses[pod.dnsName], port }]),
    )
    const client = new Cluster([Object.values(natMap)[0]], { natMap, redisOptions: { password }, maxRedirections: 500 })
    return Promise.all(KEYS.map(key => client.incr(key))).finally(() => client.disconnect())
  }
  const members = async (): Promise<string[][]> => {
    const { shards, nodes } = await until('etcd answers', () => store.refresh())
    t.equal(nodes.size, pods.length)
    return Array.from(shards.values(), shard => shard.nodes.map(id => nodes.get(id)!.host).sort()).sort()
  }
  const bySet = [pods.slice(0, 2), pods.slice(2)].map(set => set.map(({ dnsName }) => dnsName))

  const [created, first] = await Promise.all([release.runHook('post-install'), startAll(11)])
  t.equal(created.status, 0, created.output)
  t.same(await members(), bySet)
  t.same(await incrementAll(), [1, 1, 1, 1])

  await Promise.all(first.map(server => server.kill()))
  // Three of the pods get an address that another has had, and every name still resolves to the old one.
  release.isDnsStale = true
  const second = await startAll(12)
  t.same(await incrementAll(), [2, 2, 2, 2])
  release.isDnsStale = false

  await second[0].kill('SIGTERM')
  t.match(await release.runHook('post-upgrade'), { status: 0 }, 'a pod may be down while an upgrade ends')
  rmSync(release.volumeOf(pods[0]), { recursive: true })
  await release.start(pods[0], '127.0.0.21')
  t.same(await incrementAll(), [3, 3, 3, 3])
  t.same(await members(), bySet)

  const notes = helm(['install', '--dry-run=client', 'jobs'], values)
  const command = /kubectl .* exec jobs-millrace-0-0 -- (.*)/.exec(notes)![1].split(' ')
  t.match(await release.exec(pods[0], command), { status: 0, output: pods[3].dnsName })
})

t.test('the hooks refuse an upgrade while a pod is down, and an install over lost volumes', { skip }, async t => {
  const [port, { store, etcd, secrets }] = await Promise.all([reservePort(2), guardedEtcd(t)])
  const cluster = { enabled: true, replicas: 1, etcd }
  const release = new Release(t, { auth, port, httpPort: port + 1, cluster }, secrets)
  const { pods } = release
  const startAll = () => Promise.all(pods.map((pod, i) => release.start(pod, `127.0.0.${31 + i}`)))
  const uninstall = async (servers: readonly WatchedProcess[]): Promise<void> => {
    await Promise.all(servers.map(server => server.kill('SIGTERM')))
    for (const pod of pods) rmSync(release.volumeOf(pod), { recursive: true })
  }

  const first = await startAll()
  t.match(await release.runHook('pre-upgrade'), { status: 0 }, 'there is no cluster to harm yet')
  t.match(await release.runHook('post-install'), { status: 0 })
  t.match(await release.runHook('pre-upgrade'), { status: 0, output: /Cluster ok/ })
  await first[1].kill('SIGTERM')
  await until('the primary goes on alone', async () =>
    Array.from((await store.refresh()).shards.values()).every(({ inSync }) => Object.keys(inSync).length === 1),
  )
  t.match(await release.runHook('pre-upgrade', '--timeout=0'), {
    status: 1,
    output: new RegExp(`the cluster is degraded: ${pods[1].dnsName}:${port} replica not in sync`),
  })
  t.match(await release.runHook('post-install'), { status: 0, output: /Cluster degraded/ }, 'the volumes were kept')
  t.equal(
    new Release(t, { auth, cluster: { ...cluster, skipUpgradeCheck: true } }, secrets).hook('pre-upgrade'),
    undefined,
  )

  await uninstall(first)
  const second = await startAll()
  t.match(await release.runHook('post-install', '--timeout=1'), {
    status: 1,
    output: /already exists, but does not serve .* under \/millrace\/queues\.jobs-millrace\/ in etcd/,
  })
  await uninstall(second)
  await store.update(({ records }) => ({
    write: Object.fromEntries(Array.from(records.keys(), key => [key, undefined])),
  }))
  await startAll()
  t.match(await release.runHook('post-install'), { status: 0, output: /Cluster ok/ }, 'the advice works')
})

t.test("a password that is changed in the manual's order stalls no update", { skip }, async t => {
  const [port, { urls }] = await Promise.all([reservePort(2), startEtcd(t)])
  const [login, next] = [{ password }, 'the next one']
  const cluster = { enabled: true, replicas: 1, etcd: { endpoints: [urls] } }
  const release = new Release(t, { auth, port, httpPort: port + 1, cluster }, { login })
  const { pods } = release
  const hostOf = (i: number): string => `127.0.0.${41 + i}`
  const call = (i: number, secret: string, name: string, ...args: string[]): Promise<unknown> => {
    const client = new Redis({ host: hostOf(i), port, password: secret, retryStrategy: null })
    client.on('error', () => undefined)
    return client.call(name, ...args).finally(() => client.disconnect())
  }
  const restart = async (i: number): Promise<void> => {
    await servers[i].kill('SIGTERM')
    await release.start(pods[i], hostOf(i))
    await release.ready(pods[i])
  }
  const servers = await Promise.all(pods.map((pod, i) => release.start(pod, hostOf(i))))
  t.match(await release.runHook('post-install'), { status: 0 })
  t.equal(await call(0, password, 'INCR', 'n'), 1)

  const steps = textOf('docs/operations/containers.md').match(/(?<=redis-cli -h "\$node" ).*(?=; done)/g)!
  for (const step of steps) {
    const [name, ...args] = step.split(' ').map(word => word.replaceAll('"', '').replace('$NEW', next))
    for (const i of pods.keys()) t.equal(await call(i, password, name, ...args), 'OK')
  }
  login.password = next
  t.match(await release.runHook('pre-upgrade'), { status: 0, output: /Cluster ok/ })
  await restart(1)
  await until('the updated pod is the primary', async () => {
    await call(1, next, 'CLUSTER', 'FAILOVER').catch(() => undefined)
    return String(await call(1, next, 'INFO', 'replication')).includes('role:master')
  })
  await until('the earlier pod follows it', async () =>
    String(await call(0, password, 'INFO', 'replication')).includes('master_link_status:up'),
  )
  await restart(0)
  t.equal(await call(1, next, 'INCR', 'n'), 2)
  for (const i of pods.keys()) await t.rejects(call(i, next, 'AUTH', password), /WRONGPASS/)
})
