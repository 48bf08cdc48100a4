// `millrace cluster create`, `status`, `failover` and `dev`, against real nodes and etcd.

import { execFile, spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { MAIN } from '../../bench/harness/programs.js'
import { placeNodes } from '../../src/cli/cluster/create.js'
import { backupTool } from '../../src/cli/admin/backup.js'
import type { ClusterStatus } from '../../src/cli/cluster/status.js'
import { Gateway } from '../../src/cluster/etcd/gateway.js'
import { SLOW } from '../support/slow.js'
import { WatchedProcess } from '../support/watched-process.js'
import { makeCertificates, NEEDS_OPENSSL } from '../unit/net/tls/fixture.js'
import { startInProcess } from '../support/in-process.js'
import { tempDir } from '../support/temp-dir.js'
import { NodeClient } from './client.js'
import { LightNode, needsEtcd, runCli, startCluster, startEtcd, until } from './harness.js'
import { reservePort } from '../support/ports.js'

const PATIENT = ['--cluster-node-timeout', '600000']
const refused = (err: RegExp) => ({ status: 1, out: /^$/, err })
const redisCli = async (...args: string[]) => (await promisify(execFile)('redis-cli', args)).stdout.trim()

t.test('copies and primaries are spread over the hosts', SLOW, async t => {
  const place = (hosts: string, shards: number): string[] => {
    const nodes = Array.from(hosts, host => ({ host }))
    return placeNodes(nodes, shards).map(group => group.map(({ host }) => host).join(''))
  }
  t.same(place('aaabbbccc', 3), ['abc', 'bca', 'cab'])
  t.same(place('abcabcabc', 3), ['abc', 'bca', 'cab'])
  t.same(place('aabbcc', 3), ['ab', 'ca', 'bc'])
  t.same(place('abcdef', 2), ['ace', 'bdf'])
})

t.test('mistakes that need no cluster', SLOW, async t => {
  const etcd = `--etcd http://127.0.0.1:${await reservePort()}`
  const cases: [string, RegExp][] = [
    ['', /expected create\|status/],
    ['status', /required option '--etcd/],
    ['status --etcd ftp://127.0.0.1', /An etcd URL must be/],
    [`status ${etcd}`, /etcd at http:\S+ connect ECONNREFUSED/],
    [`status ${etcd} --timeout soon`, /--timeout is a whole number/],
    [`create ${etcd}`, /missing required argument/],
    [`create ${etcd} --replicas -1 x`, /--replicas is a whole number/],
    [`create ${etcd} --replicas 2 x y`, /needs a multiple of 3 nodes, not 2/],
    [`create ${etcd} --replicas 0 --keep-data x y`, /forms one shard/],
    ['dev --shards 0', /1 to 64 nodes/],
  ]
  for (const [line, error] of cases) t.match(await runCli(line.split(' ')), refused(error), line)
  const bare = spawnSync(process.execPath, [MAIN, 'cluster', 'dev'], { env: { PATH: tempDir(t) }, encoding: 'utf8' })
  t.match(bare, { status: 1, stderr: /^millrace: cluster dev: etcd is not on the PATH.*etcd-server\n$/ })
})

t.test('one shard', { ...SLOW, ...needsEtcd }, async t => {
  const usedDir = tempDir(t)
  const cluster = await startCluster(t, { replicas: 1, create: false, args: PATIENT, light: true })
  const [a, b] = cluster.nodes
  const create = (...args: string[]) => cluster.cli('create', '--replicas', '1', a.address, ...args)
  const status = async (): Promise<ClusterStatus> => JSON.parse((await cluster.cli('status', '--json')).out)

  await t.test('create refuses unfit nodes and changes nothing', async t => {
    t.match(await create(a.address), refused(/are the same node/))
    t.match(await create('redis://:secret@host'), refused(/HOST:PORT, not '...@host'/))
    t.match(await create(`127.0.0.1:${await reservePort()}`), refused(/cannot connect.*ECONNREFUSED/))
    t.match(await create(b.address, '--name', 'other', '--timeout', '0'), refused(/has not registered in this etcd/))
    const single = await startInProcess(t, usedDir)
    t.match(await create(`127.0.0.1:${single.port}`), refused(/is not in cluster mode/))
    await redisCli('-p', String(single.port), 'SET', 'k', 'v')
    await redisCli('-p', String(single.port), 'XPREFIXSET', 'p:', 'GROUP', 'g')
    await single.server.close()
    const used = await cluster.addNode(['--dir', usedDir])
    t.match(await create(used.address), refused(/is not empty/))
    t.match(await create(used.address, '--keep-data'), refused(/is not empty/))
    await used.kill()
    const definedDir = tempDir(t)
    const alone = await startInProcess(t, definedDir)
    await redisCli('-p', String(alone.port), 'XPREFIXSET', 'p:', 'GROUP', 'g')
    await alone.server.close()
    const defined = await cluster.addNode(['--dir', definedDir])
    t.match(await create(defined.address), refused(/has prefix definitions/))
    await defined.kill()
    t.match(await cluster.cli('status'), refused(/etcd holds no cluster named 'default'/))
  })

  await t.test('of two creates one wins, and returns once the cluster serves', async t => {
    const [won, lost] = (await Promise.all([create(b.address), create(b.address)])).sort((x, y) => x.status - y.status)
    t.equal(await a.call('XADD', 's', '1-1', 'f', 'v'), '1-1')
    t.match(won, { status: 0, out: /slots 0-16383\n.*primary +in sync.*\n.*replica +in sync/ })
    t.match(lost, refused(/already/))
    t.match(await create(b.address), refused(/a cluster named 'default' already exists/))
    const nodes = [
      { address: a.address, role: 'primary', keys: 1 },
      { address: b.address, role: 'replica', inSync: true, lag: 0 },
    ]
    t.match(await status(), { slotsServed: 16384, shards: [{ slots: [[0, 16383]], nodes }] })
  })

  await t.test('failover takes the replica or the primary', async t => {
    const waiter = new NodeClient(a.port)
    await waiter.call('XTRIM', 's', 'MAXLEN', 100)
    const waiting = waiter.call('WAIT', 5, 0).catch(String)
    await until('the client waits', async () => (await a.info()).blocked_clients === '1')
    t.match(await cluster.cli('failover', b.address), { status: 0, out: `${b.address} is the primary` })
    t.match(await waiting, /UNBLOCKED/)
    t.equal(await b.call('XADD', 's', '1-*', 'f', 'v'), '1-2')
    await cluster.healthy()
    t.match(await cluster.cli('failover', b.address), { status: 0, out: `${a.address} is the primary` })
    t.equal(await a.call('XLEN', 's'), 2)
    t.match(await cluster.cli('failover', cluster.spares[0].address), refused(/is in no shard/))
  })

  await t.test("a backup does not carry the node's identity", async t => {
    const copy = join(tempDir(t), 'copy')
    t.equal(await backupTool([a.dir, copy], { out: () => undefined, err: () => undefined }), 0)
    t.same(
      [a.dir, copy].map(dir => existsSync(join(dir, 'cluster.json'))),
      [true, false],
    )
  })

  await t.test('a replica that is not in sync is promoted only by force', async t => {
    await cluster.healthy()
    const id = await b.call<string>('CLUSTER', 'MYID')
    await b.kill()
    t.match((await status()).shards[0].nodes[1], { error: /ECONNREFUSED/ })
    await a.call('CONFIG', 'SET', 'cluster-node-timeout', 1000)
    await until('the replica is dropped', async () => !(await cluster.topology()).isInSync(id))
    await until('the shard serves with one copy', async () => (await status()).state === 'degraded')
    await a.call('CONFIG', 'SET', 'cluster-min-in-sync', 2)
    await until('status says why writes fail', async () =>
      /NOREPLICAS .* 1 of 2 /.test((await cluster.cli('status')).out),
    )
    await a.kill()
    await b.start()
    await until('it has registered', async () => (await b.info()).role === 'slave')
    t.match(await cluster.cli('status'), { status: 2, out: 'Cluster down: 0 of 16384' })
    t.match(await cluster.cli('failover', b.address), refused(/is not in sync.*--force/))
    t.match(await cluster.cli('failover', a.address), refused(/has no replica that is online and in sync/))
    t.match(await cluster.cli('failover', '--force', b.address), { status: 0 })
    t.equal(await b.call('XADD', 's', '1-*', 'f', 'v'), '1-3')
  })

  await t.test("create --keep-data replicates a single server's data", async t => {
    const name = ['--cluster-name', 'kept']
    const [first, second] = await Promise.all([cluster.addNode([...name, '--dir', usedDir]), cluster.addNode(name)])
    const args = ['--name', 'kept', '--keep-data', '--replicas', '1', first.address, second.address]
    t.match(await cluster.cli('create', ...args), { status: 0 })
    await second.call('READONLY')
    t.equal(await second.call('GET', 'k'), 'v')
    await first.call('XPREFIXSET', 'q:', 'MAXLEN', 1)
    t.match(await second.call('XPREFIXLIST'), [
      ['prefix', 'p:', 'groups', ['g']],
      ['prefix', 'q:'],
    ])
  })
})

t.test('passwords and TLS on every link', { ...SLOW, skip: needsEtcd.skip || NEEDS_OPENSSL.skip }, async t => {
  const dir = tempDir(t)
  makeCertificates(dir)
  const [ca, cert, key] = ['ca.crt', 'server.crt', 'server.key'].map(name => join(dir, name))
  const { urls } = await startEtcd(t, {
    scheme: 'https',
    args: ['--cert-file', cert, '--key-file', key, '--bcrypt-cost', '4'],
  })
  const gateway = new Gateway({ urls, caCertFile: ca, timeoutMs: 60_000 })
  t.teardown(() => gateway.close())
  await until('etcd serves', () => gateway.call('auth/user/list', {}, true))
  await gateway.call('auth/user/add', { name: 'root', password: 'etcd-secret' }, false)
  await gateway.call('auth/role/add', { name: 'root' }, false)
  await gateway.call('auth/user/grant', { user: 'root', role: 'root' }, false)
  await gateway.call('auth/enable', {}, false)
  const directives = [
    ['--cluster-enabled', 'yes', '--cluster-etcd', urls, '--cluster-etcd-ca-cert-file', ca, ...PATIENT],
    ['--cluster-etcd-user', 'root', '--cluster-etcd-password', 'etcd-secret'],
    ['--tls-cert-file', cert, '--tls-key-file', key, '--tls-ca-cert-file', ca, '--tls-replication', 'yes'],
    ['--requirepass', 'secret', '--masteruser', 'node', '--masterauth', 'secret', '--port', '0'],
    '--user node on >secret +psync +replconf +slotmove +cluster|relay &*'.split(' '),
    '--user tool on >secret +ping +info +cluster +slotmove'.split(' '),
  ].flat()
  const [a, b] = await Promise.all(
    ['a', 'b'].map(async name => {
      const port = await reservePort()
      const node = new LightNode(name, port, join(dir, name), [...directives, '--tls-port', String(port)])
      t.teardown(() => node.kill())
      return node.start().then(() => node)
    }),
  )
  const tls = ['--tls', '--cacert', ca, '--cert', cert, '--pass', 'secret']
  const etcd = ['--etcd', urls, '--etcd-user', 'root', '--etcd-pass', 'etcd-secret']
  const cli = (name: string, ...args: string[]) =>
    runCli([name, ...etcd, '--etcd-cacert', ca, ...tls, '--cert-key', key, '--user', 'tool', ...args])
  const viaA = (...args: string[]) => redisCli(...tls, '--key', key, '-c', '-p', String(a.port), ...args)

  t.match(await cli('create', '--replicas', '1', a.address, b.address), { status: 0 })
  t.equal(await viaA('SET', 'k', 'v'), 'OK')
  t.match(await cli('failover', b.address), { status: 0 })
  t.equal(await viaA('GET', 'k'), 'v')
  t.equal(await viaA('ACL', 'LOG'), '')
  t.match(await runCli(['status', ...etcd, '--etcd-cacert', ca]), refused(/use --tls/))
  t.match(await cli('status', '--pass', 'wrong'), refused(/WRONGPASS/))
  t.match(await cli('status', '--etcd-pass', 'wrong'), refused(/authentication failed/))
  t.match(await runCli(['status', ...etcd]), refused(/certificate/))
  t.notMatch(a.log + b.log, 'secret')
})

t.test(
  'an etcd that requires client certificates',
  { ...SLOW, skip: needsEtcd.skip || NEEDS_OPENSSL.skip },
  async t => {
    const dir = tempDir(t)
    makeCertificates(dir)
    const [ca, cert, key] = ['ca.crt', 'server.crt', 'server.key'].map(name => join(dir, name))
    const args = ['--cert-file', cert, '--key-file', key, '--trusted-ca-file', ca, '--client-cert-auth']
    const { urls } = await startEtcd(t, { scheme: 'https', args })
    const errorOf = async (...flags: string[]) =>
      (await runCli(['status', '--etcd', urls, '--etcd-cacert', ca, ...flags])).err
    const says = (text: string, ...flags: string[]) =>
      t.resolves(until(text, async () => (await errorOf(...flags)).includes(text)))
    await says('etcd holds no cluster', '--etcd-cert', cert, '--etcd-cert-key', key)
    await says('requires a client certificate')
  },
)

t.test('dev serves, keeps its data with --dir, and leaves no process', { ...SLOW, ...needsEtcd }, async t => {
  const port = String(await reservePort(4))
  const args = ['dev', '--shards', '2', '--replicas', '0', '--port', port, '--dir', tempDir(t)]
  const dev = new WatchedProcess('dev', [process.execPath, MAIN, 'cluster', ...args], /The cluster is ready/)
  t.teardown(() => dev.kill())
  for (const count of ['1', '2']) {
    dev.log = ''
    await dev.start()
    for (const key of ['a', 'b']) t.equal(await redisCli('-c', '-p', port, 'INCR', key), count)
    t.match(await runCli(args), refused(/EADDRINUSE/))
    t.match(await runCli([...args, '--port', String(await reservePort(4))]), refused(/is already running/))
    await dev.kill('SIGINT')
    const running = Array.from(dev.log.matchAll(/=(\d+)/g), ([, pid]) => existsSync(`/proc/${pid}`))
    t.same(running, [false, false, false])
  }
})
