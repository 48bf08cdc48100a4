// The manual's steps back from an upgrade. RELEASE_MAIN names the program of the earlier release, as for the rolling
// upgrade.

import { execFile } from 'node:child_process'
import { readFileSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import type { Test } from 'tap'
import { loadStreamTool } from '../../../src/cli/admin/stream-load.js'
import { dumpStreamTool } from '../../../src/cli/admin/stream-dump.js'
import { DATA_FORMAT_VERSION } from '../../../src/storage/data-directory.js'
import { moment } from '../../server/archive/support.js'
import { runTool } from '../../server/cli/admin/tool-run.js'
import { ClusterNode, needsEtcd, startCluster, until } from '../../cluster/harness.js'
import { reservePort } from '../../support/ports.js'
import { add, idsOf, killAll, LONG, must, PATIENT, startAll } from '../../cluster/recovery/support.js'
import { textOf } from '../../support/sources.js'
import { tempDir } from '../../support/temp-dir.js'

const release = process.env.RELEASE_MAIN!
const skip = release === undefined && 'RELEASE_MAIN names no earlier release'

const run = promisify(execFile)
const oldTool = (...args: string[]) => run(process.execPath, [release, ...args])
const shows = (node: ClusterNode, line: string) =>
  until(`${node.name} shows ${line}`, async () => (await node.call<string>('INFO')).includes(line))
const idsOn = async (node: ClusterNode) => (await node.call<string[][]>('XRANGE', 'q', '-', '+')).map(([id]) => id)

function moveAside(t: Test, { dir }: ClusterNode): string {
  const aside = join(tempDir(t), 'aside')
  renameSync(dir, aside)
  return aside
}

/** Both releases, on one port and data directory. */
async function place(t: Test, args: readonly string[]) {
  const [port, dir] = [await reservePort(), join(tempDir(t), 'data')]
  const node = (name: string, command: string[] | undefined, more: readonly string[] = []): ClusterNode => {
    const server = new ClusterNode(name, port, dir, [...args, ...more], [], undefined, command)
    t.teardown(() => server.kill())
    return server
  }
  return {
    old: node('old', [release]),
    upgraded: node('new', undefined),
    oldWith: node.bind(undefined, 'old', [release]),
  }
}

t.test('a single server', { skip, ...LONG }, async t => {
  const [archive, backup, before, nextArchive, file] = ['archive', 'backup', 'before', 'next', 'q.stream'].map(name =>
    join(tempDir(t), name),
  )
  const { old, upgraded, oldWith } = await place(t, ['--archive-dir', archive])
  const write = async (node: ClusterNode, id: string): Promise<void> => {
    await node.start()
    await shows(node, 'archive_status:ok')
    await node.call('XADD', 'q', id, 'f', 'v')
  }
  await write(old, '1-0')
  await oldTool('backup', old.dir, backup)
  await write(old, '2-0')
  await old.kill('SIGTERM')
  const version = Number(/\d+/.exec(readFileSync(join(old.dir, 'FORMAT'), 'latin1')))
  // File times lag behind the clock by a tick of the kernel, which is less than the start of a server takes.
  const upgradeMs = await moment()
  await write(upgraded, '3-0')
  await upgraded.kill('SIGTERM')

  if (version < DATA_FORMAT_VERSION) {
    await t.rejects(old.start(), new RegExp(`has format version ${DATA_FORMAT_VERSION}`))
    await t.rejects(
      oldTool('restore', archive, join(tempDir(t), 'refused'), '--until', String(upgradeMs)),
      new RegExp(`has (archive version 2|data directory version ${DATA_FORMAT_VERSION})`),
    )
  }

  const aside = moveAside(t, upgraded)
  await oldTool('restore', backup, old.dir)
  const restored = oldWith(['--archive-dir', nextArchive])
  await restored.start()
  await shows(restored, 'archive_status:ok')
  t.same(await idsOn(restored), ['1-0'], 'from the backup')
  await restored.kill()

  moveAside(t, restored)
  const [commands] = /^mkdir "\$BEFORE".*\n.*/m.exec(textOf('docs/operations/upgrades.md'))!
  const variables = { ARCHIVE: archive, BEFORE: before, DIR: old.dir, UPGRADE: new Date(upgradeMs).toISOString() }
  const script = `node=$1 main=$2; millrace() { "$node" "$main" "$@"; }; ${commands}`
  await run('bash', ['-ec', script, 'bash', process.execPath, release], { env: { ...process.env, ...variables } })
  await restored.start()
  t.same(await idsOn(restored), ['1-0', '2-0'], "from the archive's earlier files")

  await runTool(dumpStreamTool, aside, 'q', file)
  await runTool(loadStreamTool, file, '--replace', '--port', String(restored.port))
  t.same(await idsOn(restored), ['1-0', '2-0', '3-0'], 'with the later writes')
})

t.test('replicas, while one has the old release', { skip, ...LONG }, async t => {
  const [{ old: kept }, { upgraded, oldWith }] = await Promise.all([place(t, []), place(t, [])])
  const failOver = async (from: ClusterNode, to: ClusterNode): Promise<void> => {
    await shows(from, 'state=online')
    await from.call('FAILOVER', 'TO', '127.0.0.1', to.port)
    await shows(from, 'master_link_status:up')
  }
  await startAll([kept, upgraded])
  await kept.call('XADD', 'q', '1-0', 'f', 'v')
  await upgraded.call('REPLICAOF', '127.0.0.1', kept.port)
  await failOver(kept, upgraded)
  await upgraded.call('XADD', 'q', '2-0', 'f', 'v')

  await failOver(upgraded, kept)
  await upgraded.kill('SIGTERM')
  moveAside(t, upgraded)
  const replica = oldWith(['--replicaof', '127.0.0.1', String(kept.port)])
  await replica.start()
  await shows(replica, 'master_link_status:up')
  t.same(await idsOn(replica), ['1-0', '2-0'])
})

t.test('a cluster', { skip: skip || needsEtcd.skip, ...LONG }, async t => {
  const cluster = await startCluster(t, { replicas: 1, release, args: PATIENT })
  const olds = [...cluster.nodes]
  const backup = join(tempDir(t), 'backup')
  const upgrade = async (i: number): Promise<void> => {
    await olds[i].kill('SIGTERM')
    await cluster.upgrade(olds[i])
    await cluster.healthy()
  }
  const ids = await add(cluster, 'q', 2)
  const backedUp = [...ids]
  await oldTool('backup', olds[0].dir, backup)

  await upgrade(1)
  await must(cluster, 'failover', olds[1].address)
  ids.push(...(await add(cluster, 'q', 2)))
  await cluster.healthy()
  await must(cluster, 'failover', olds[0].address)
  await cluster.healthy()
  await cluster.nodes[1].kill('SIGTERM')
  moveAside(t, olds[1])
  await (cluster.nodes[1] = olds[1]).start()
  await cluster.healthy()
  await olds[1].call('READONLY')
  t.same([await idsOf(cluster, 'q'), await idsOn(olds[1])], [ids, ids], 'while a node has the old release')

  for (const i of [1, 0]) await upgrade(i)
  await add(cluster, 'q', 2)
  await killAll(cluster.nodes, 'SIGTERM')
  for (const node of olds) moveAside(t, node)
  await cluster.store.update(({ records }) => ({
    write: Object.fromEntries(Array.from(records.keys(), key => [key, undefined])),
  }))
  await oldTool('restore', backup, olds[0].dir)
  cluster.nodes.splice(0, olds.length, ...olds)
  await startAll(olds)
  await oldTool('cluster', 'recover', '--etcd', cluster.etcd.urls, '--yes', ...olds.map(({ address }) => address))
  await cluster.healthy()
  t.same(await idsOf(cluster, 'q'), backedUp, 'from the backup')
})
