// A host whose directories are not those of its cluster, and a backup that has less than the cluster.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { backupTool } from '../../../src/cli/admin/backup.js'
import { refuseForeign, writeHostRecord } from '../../../src/cli/cluster/host/directory.js'
import { HostLayout } from '../../../src/cli/cluster/host/layout.js'
import { HostSettings } from '../../../src/cli/cluster/host/settings.js'
import { createLog } from '../../../src/base/log.js'
import { writeEvidence } from '../../../src/cluster/evidence/shard-evidence.js'
import { nodeKey, shardKey } from '../../../src/cluster/records.js'
import { Topology } from '../../../src/cluster/topology.js'
import { readCommandLine } from '../../../src/config/command-line.js'
import { DataDirectory } from '../../../src/storage/data-directory.js'
import { tempDir } from '../../support/temp-dir.js'
import { runCli } from '../harness.js'

const INCARNATION = `${'0'.repeat(16)}.0`
const idOf = (letter: string): string => letter.repeat(40)

/** The shard's only node has the shard's id. */
function shardOf(letter: string) {
  const id = idOf(letter)
  return { id, epoch: 1, primary: id, nodes: [id], inSync: { [id]: INCARNATION } }
}

/** 'a:ab' is a directory of shard a, which has seen the slots divided equally between a and b. '' has no evidence. */
function hostWith(...shards: string[]): string {
  const dir = tempDir(t)
  for (const [index, text] of shards.entries()) {
    const home = join(dir, `shard-${index}`)
    new DataDirectory(home).release()
    if (text === '') continue
    const [letter, owners] = text.split(':')
    const size = 16_384 / owners.length
    const ranges = Array.from(owners, (one, i) => ({ from: i * size, to: (i + 1) * size - 1, shard: idOf(one) }))
    const slots = ranges.filter(({ shard }) => shard === idOf(letter)).map(({ from, to }) => [from, to] as const)
    const version = { generation: 0, revision: 1 }
    const [map, held] = [
      { ...version, ranges },
      { ...version, slots },
    ]
    writeEvidence(home, { shard: shardOf(letter), revision: 1, nodes: [], map, held })
  }
  return dir
}

/** Shard a has a node at 127.0.0.1:7001. */
const IN_ETCD = new Topology(
  1,
  new Map([
    [shardKey(idOf('a')), { record: shardOf('a'), revision: 1 }],
    [nodeKey(idOf('a')), { record: { id: idOf('a'), host: '127.0.0.1', port: 7001, tlsPort: 0 }, revision: 1 }],
  ]),
)

/** Connects to nothing. */
function layoutOf(dir: string, line: string, admin: object = {}): { layout: HostLayout; lines: string[] } {
  const words = ['--dir', dir, '--bind', '127.0.0.1', '--etcd', 'http://127.0.0.1:1', ...line.split(' ')]
  const lines: string[] = []
  const log = createLog('notice', { write: text => lines.push(text) })
  return { layout: new HostLayout(new HostSettings(readCommandLine(words)), admin as never, log), lines }
}

function checkStart(dir: string, line: string, topology = new Topology()): string {
  const { layout, lines } = layoutOf(dir, line)
  layout.checkStart(topology)
  return lines.join('')
}

t.test('shards of different clusters are refused', async t => {
  t.throws(() => checkStart(hostWith('a:a', 'b:b'), '--shards 2'), /shard-0 and .*shard-1 are of different clusters/)
  t.throws(() => checkStart(hostWith('a:a', '', 'c:cd'), '--shards 3', IN_ETCD), /shard-2 are of different/)
  t.equal(checkStart(hostWith('a:a', 'c:bc', 'b:ab', ''), '--shards 4'), '', 'maps of different ages are related')
})

t.test('an empty directory does not take the place of a node that etcd lists', async t => {
  const dir = tempDir(t)
  t.throws(() => checkStart(dir, '--shards 2 --port 7000', IN_ETCD), /shard-1 is missing.*--replace-missing yes/)
  t.throws(() => checkStart(dir, '--shards 1 --cluster-announce-port 7001', IN_ETCD), /shard-0 is missing/)
  t.equal(checkStart(dir, '--shards 2 --port 7000 --replace-missing yes', IN_ETCD), '')
  t.equal(checkStart(dir, '--shards 2 --port 7002', IN_ETCD), '', 'a host that joins')
  writeHostRecord(dir, { shards: 2, balanced: 2 })
  t.throws(() => checkStart(dir, '--shards 1 --port 7000', IN_ETCD), /shard-1 is missing/)
})

t.test('only a shard that has given its slots away is said to be deletable', async t => {
  t.match(checkStart(hostWith('a:a', 'b:a'), '--shards 1'), /shard-1 is no longer used, and can be deleted/)
  t.match(checkStart(hostWith('a:a', ''), '--shards 1'), /shard-1 is not used, but may hold keys/)
})

t.test('a spare with keys is reported, with a command that names the cluster', async t => {
  const admin = {
    addresses: ['127.0.0.1:6379'],
    copies: async () => [{ node: { id: idOf('b') }, keys: [[0, 1]] }],
    store: { refresh: async () => IN_ETCD },
    isOwn: () => false,
  }
  const { layout, lines } = layoutOf(hostWith('a:a'), '--shards 1 --cluster-name jobs', admin)
  await layout.form()
  t.match(lines.join(''), /shard-0 is a spare, .* recover --etcd \S+ --name jobs 127.0.0.1:6379/)
})

t.test("a shard's directory is not taken for a single server's, nor a host's for that of cluster dev", async t => {
  const dir = hostWith('a:a')
  writeHostRecord(dir, { shards: 1, balanced: 1 })
  t.throws(() => refuseForeign(join(dir, 'shard-0'), () => false), /is one shard of a host/)
  t.match(await runCli(['dev', '--dir', dir]), { status: 1, err: /is the directory of 'millrace cluster host'/ })
})

t.test('a backup says what it lacks', async t => {
  const warningsOf = async (dir: string): Promise<string[]> => {
    const lines: string[] = []
    writeHostRecord(dir, { shards: 2, balanced: 2 })
    await backupTool([dir, tempDir(t)], { out: () => undefined, err: text => void lines.push(text) })
    return lines.filter(line => line.startsWith('Warning'))
  }
  const dir = hostWith('a:ab', 'b:ab')
  const identify = (letter: string): void => {
    const identity = { version: 1, id: idOf(letter), incarnation: INCARNATION, starts: 1 }
    writeFileSync(join(dir, 'shard-1', 'cluster.json'), JSON.stringify(identity))
  }
  identify('b')
  t.same(await warningsOf(dir), [])
  identify('c')
  t.match(await warningsOf(dir), [/shard-1 is not in sync/])
  t.match(await warningsOf(hostWith('a:ab', '')), [/lacks the slots 8192-16383/])
})
