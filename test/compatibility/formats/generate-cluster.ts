// Writes a cluster fixture with a built release: two crashed shards, one with imported streams in its journal, and
// etcd's records with a plan that has not begun.
//   MILLRACE_MAIN=<checkout>/dist/millrace.js \
//     node --import tsx test/compatibility/formats/generate-cluster.ts <archive>.tar.br

import { execFileSync } from 'node:child_process'
import { cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import { hashSlot } from 'millrace-shared/hash-slot'
import { MAIN } from '../../../bench/harness/programs.js'
import { startCluster, withTeardown } from '../../cluster/harness.js'
import { tempDir } from '../../support/temp-dir.js'
import { pack } from './archive.js'
import { policiesOf, writePolicies } from './policy-workload.js'
import { run, streamOf } from './workload.js'

const [archive] = process.argv.slice(2)
if (archive === undefined) throw new Error('Name the archive to write.')

await withTeardown(async t => {
  const args = ['--checkpoint-replay-records', '0']
  const { nodes, etcd, store } = await startCluster(t, { shards: 2, args, create: false })
  const tool = (...words: string[]) => execFileSync(MAIN, ['cluster', ...words, '--etcd', etcd.urls])
  const move = ['rebalance', '--slots', String(hashSlot('b')), '--to']
  tool('create', '--replicas', '0', ...nodes.map(({ address }) => address))

  const client = new Redis(nodes[0].port, '127.0.0.1', { protocol: 2 })
  await writePolicies(client, '{b}policies', '{b}dead')
  await run(
    client,
    ...Array.from({ length: 300 }, (_, i) => `XADD {b}stream ${i + 1} n ${i}`),
    'XADD {b}stream IDMP producer once * n last',
    'XGROUP CREATE {b}stream g 0',
    'XREADGROUP GROUP g c COUNT 200 STREAMS {b}stream >',
    'XDEL {b}stream 7',
    'XDELEX {b}stream DELREF IDS 1 9',
    'XPREFIXSET inbox: GROUP all',
  )
  const prefixes = await run(client, 'XPREFIXLIST')
  const stream = await streamOf(client, '{b}stream', true)
  const policies = await policiesOf(client, '{b}policies')
  client.disconnect()
  tool(...move, nodes[1].address)
  await Promise.all(nodes.map(node => node.kill()))
  tool(...move, nodes[0].address, '--no-wait')

  const root = tempDir(t)
  const { revision, changed } = await store.etcd.range('/millrace/', 0)
  const records = changed.filter(({ key }) => !key.includes('/presence/'))
  for (const { name, dir } of nodes) cpSync(dir, join(root, name), { recursive: true })
  const expected = { stream, policies, prefixes, records, revision, nowMs: Date.now() }
  writeFileSync(join(root, 'expected.json'), JSON.stringify(expected))
  pack(root, archive)
})
