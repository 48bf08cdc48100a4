// What each shard of a host gets from the configuration, and what is refused before anything starts.

import { once } from 'node:events'
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import t from 'tap'
import { backupTool } from '../../../src/cli/admin/backup.js'
import { writeHostRecord } from '../../../src/cli/cluster/host/directory.js'
import { HostSettings } from '../../../src/cli/cluster/host/settings.js'
import { writeEvidence } from '../../../src/cluster/evidence/shard-evidence.js'
import { readCommandLine } from '../../../src/config/command-line.js'
import { Config } from '../../../src/config/config.js'
import { MIB } from '../../../src/config/option.js'
import { tempDir } from '../../support/temp-dir.js'
import { needsEtcd, runCli } from '../harness.js'
import { reservePort } from '../../support/ports.js'
import { toolOutput } from './fixture.js'

const dir = join(tempDir(t), 'größe')
mkdirSync(dir)

function shardConfig(line: string, index: number, balanced = 0): Config {
  const settings = new HostSettings(readCommandLine(['--dir', dir, ...line.split(' ')]))
  return Config.fromParsed(settings.commandLineOf(index, { shards: settings.shards, balanced }))
}

t.test('ports and files are distinct for each shard, and shared files stay shared', async t => {
  const files =
    '--logfile /log/é.log --pidfile /run/m.pid --unixsocket /run/m --archive-dir /archive --aclfile users.acl'
  const { values, file } = shardConfig(
    `--shards 4 --port 7000 --cluster-announce-port 17000 ${files} --daemonize yes`,
    2,
  )
  t.has(values, {
    dir: join(dir, 'shard-2'),
    port: 7002,
    tlsPort: 0,
    clusterAnnouncePort: 17_002,
    logfile: '/log/é-shard-2.log',
    pidfile: '/run/m-shard-2.pid',
    unixsocket: '/run/m-shard-2',
    archiveDir: '/archive/shard-2',
    aclfile: join(dir, 'users.acl'),
    clusterEnabled: true,
    daemonize: false,
  })
  t.equal(file, undefined, 'CONFIG REWRITE has no file to change')
  const logOf = (path: string): string => shardConfig(`--shards 2 --logfile ${path}`, 1).values.logfile
  for (const device of ['/dev/null', '/dev/stdout', '/dev/fd/2', '/proc/1/fd/1']) t.equal(logOf(device), '', device)
  t.equal(logOf('/dev/shm/m.log'), '/dev/shm/m-shard-1.log')
})

t.test('memory and the quota are divided', async t => {
  const sizes =
    '--memory-budget 4gb --max-disk-bytes 100mb --maxmemory 40mb --page-cache-bytes 2mb --maxmemory-clients 5%'
  t.has(shardConfig(`--shards 4 ${sizes}`, 3).values, {
    memoryBudget: 1024 * MIB,
    maxDiskBytes: 25 * MIB,
    maxmemory: 10 * MIB,
    pageCacheBytes: MIB,
    maxmemoryClients: -5,
  })
  const whole = new Config().values.memoryBudget
  for (const shards of [1, 2, 16]) {
    const share = Math.max(Math.floor(whole / shards), 256 * MIB)
    t.has(shardConfig(`--shards ${shards}`, 0).values, { memoryBudget: share, maxDiskBytes: 0, maxmemory: 0 })
  }
  t.has(
    shardConfig(`--shards 4 ${sizes}`, 1, 2).values,
    { maxDiskBytes: 50 * MIB, maxmemory: 20 * MIB },
    'while it grows',
  )
  t.has(shardConfig(`--shards 4 ${sizes}`, 2, 2).values, { maxDiskBytes: 25 * MIB, maxmemory: 10 * MIB })
})

t.test('the shards can reach each other without further directives', async t => {
  const linkOf = (line: string): string => shardConfig(`--shards 2 ${line}`, 1).values.clusterAnnounceLinkIp
  t.equal(shardConfig('--shards 2 --requirepass a', 1).values.masterauth, 'a')
  t.equal(shardConfig('--shards 2 --requirepass a --masterauth b', 1).values.masterauth, 'b')
  t.equal(linkOf('--bind * --cluster-announce-ip queue.example'), '127.0.0.1')
  t.equal(linkOf('--bind -::1 192.0.2.1'), '192.0.2.1')
  t.equal(linkOf('--cluster-announce-port 17000'), '', 'an announced port is only at the announced address')
  t.equal(linkOf('--etcd http://127.0.0.1:1'), '', 'other hosts must not dial their own loopback')
})

t.test('a bad option is refused, and creates nothing', async t => {
  const fresh = join(tempDir(t), 'new')
  const cases: [string, RegExp][] = [
    ['--port 7000', /a new host needs --shards/],
    ['--shards 0', /shards takes 1 to 64, not '0'/],
    ['--shards 65', /shards takes 1 to 64/],
    ['--shards two', /shards takes 1 to 64/],
    ['--shards 2 --no-such thing', /Bad directive/],
    ['--shards 2 -- --appendfsync sometimes', /appendfsync takes/],
    ['--shards 2 --port 0', /port 0 needs tls-port/],
    ['--shards 2 --port 65535', /ports beyond 65535/],
    ['--shards 2 --tls-port 6380', /port 6379 takes the ports 6379 to 6380, and tls-port 6380 is among them/],
    ['--shards 9 --http-port 6387', /http-port 6387 is among them/],
    ['--shards 2 --tls-port 7000', /TLS needs tls-cert-file/],
    ['--shards 4 --memory-budget 512mb', /4 need at least 1024mb/],
    ['--shards 2 --replicaof 127.0.0.1 1', /replicaof is not allowed/],
    ['--shards 2 --cluster-min-in-sync 2', /would refuse every write/],
    ['--shards 2 --etcd ftp://127.0.0.1', /An etcd URL must be/],
    ['--shards 2 --replace-missing maybe', /takes yes or no/],
  ]
  for (const [line, err] of cases)
    t.match(await runCli(['host', '--dir', fresh, ...line.split(' ')]), { status: 1, err }, line)
  t.match(await runCli(['host', '--shards', '2']), { status: 1, err: /--dir is required/ })
  t.match(await runCli(['host', '--help']), { status: 0, out: /--shards <n>/ })
  t.notOk(existsSync(fresh))
})

t.test('a directory or a port that is not the host’s is refused, and left as it is', needsEtcd, async t => {
  const port = await reservePort(2)
  const refuses = async (files: Record<string, string>, err: RegExp): Promise<void> => {
    const other = tempDir(t)
    for (const [name, text] of Object.entries(files)) writeFileSync(join(other, name), text)
    t.match(await runCli(['host', '--dir', other, '--shards', '2', '--port', String(port)]), { status: 1, err })
    t.same(readdirSync(other), Object.keys(files))
  }
  await refuses({ FORMAT: '' }, /is the data directory of a single server.*NEW\/shard-0/)
  await refuses({ etcd: '' }, /is not empty, and has no host.json \(it holds "etcd"\)/)
  await refuses({ 'host.json': '{"version":2}' }, /host.json: it is not of version 1/)
  await refuses({ 'host.json': '{"version":1,"shards":2,"balanced":2}' }, /shard-0 is missing.*--replace-missing yes/)
  const occupant = createServer().listen(port + 1, '127.0.0.1')
  t.teardown(() => void occupant.close())
  await once(occupant, 'listening')
  await refuses({}, /the shards need the ports \d+ to \d+: .*EADDRINUSE/)
})

t.test('no backup is made while one shard has given up slots that the other has yet to take', async t => {
  const [host, target] = [tempDir(t), join(tempDir(t), 'backup')]
  const ids = ['a', 'b'].map(digit => digit.repeat(40))
  // The first shard has seen that slots 100 to 199 are no longer its own.
  for (const [i, id] of ids.entries()) {
    const [revision, border] = i === 0 ? [2, 100] : [1, 200]
    const ranges = [
      { from: 0, to: border - 1, shard: ids[0] },
      { from: border, to: 16_383, shard: ids[1] },
    ]
    const shard = { id, epoch: 1, primary: id, nodes: [id], inSync: { [id]: `${'0'.repeat(16)}.0` } }
    const held = { generation: 0, revision, slots: [[ranges[i].from, ranges[i].to] as const] }
    mkdirSync(join(host, `shard-${i}`))
    writeEvidence(join(host, `shard-${i}`), {
      shard,
      revision,
      nodes: [],
      map: { generation: 0, revision, ranges },
      held,
    })
  }
  writeHostRecord(host, { shards: 2, balanced: 1 })
  await t.rejects(backupTool([host, target], toolOutput()), /Slots are moving/)
  t.notOk(existsSync(target))
})
