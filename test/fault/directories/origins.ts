// The ways in which Millrace makes a data directory. Each yields a running server that has the model's data.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import type { ToolRun } from '../../../src/base/tool.js'
import { backupTool, restoreTool } from '../../../src/cli/admin/backup.js'
import { checkTool } from '../../../src/cli/admin/check.js'
import { compactTool } from '../../../src/cli/admin/compact.js'
import { exportTool } from '../../../src/cli/admin/export.js'
import { importTool } from '../../../src/cli/admin/import.js'
import { DATA_FORMAT_VERSION } from '../../../src/storage/data-directory.js'
import { ClusterNode, startCluster } from '../../cluster/harness.js'
import { unpack } from '../../compatibility/formats/archive.js'
import { archived } from '../../server/archive/support.js'
import { runTool } from '../../server/cli/admin/tool-run.js'
import { reservePort } from '../../support/ports.js'
import type { Seeded } from '../../support/seeded.js'
import { tempDir } from '../../support/temp-dir.js'
import { until } from '../../support/until.js'
import { TAG } from './model.js'
import type { Model } from './model.js'

export interface Round {
  readonly t: Test
  readonly rng: Seeded
  readonly model: Model
  readonly bytes: number
}

/** Leaves the checkpoints to the test, so that the seed decides what the first one contains. */
const NO_CHECKPOINTS = ['--checkpoint-interval', '3600', '--checkpoint-replay-records', '0']
const ARGS = [...NO_CHECKPOINTS, '--enable-debug-command', 'yes', '--scrub-interval', '0']

const newPath = (t: Test): string => join(tempDir(t), 'new')

async function serve(t: Test, dir: string, args: string[] = [], command?: string[]): Promise<ClusterNode> {
  const node = new ClusterNode('server', await reservePort(), dir, [...ARGS, ...args], [], undefined, command)
  t.teardown(() => node.kill())
  await node.start()
  return node
}

async function run(tool: ToolRun, ...argv: string[]): Promise<void> {
  const { status, out, err } = await runTool(tool, ...argv)
  assert.equal(status, 0, out + err)
}

/** Leaves the data in the store, and sometimes a part in the journal. */
async function fill({ rng, model, bytes }: Round, node: ClusterNode, jobRecords = true): Promise<ClusterNode> {
  await model.grow(node, bytes, { jobRecords })
  await node.call('SAVE')
  if (rng.chance(0.5)) await model.grow(node, bytes / 20, { jobRecords })
  return node
}

async function source(round: Round): Promise<ClusterNode> {
  return fill(round, await serve(round.t, newPath(round.t)))
}

async function restore(round: Round): Promise<ClusterNode> {
  const [node, backup, dir] = [await source(round), newPath(round.t), newPath(round.t)]
  if (round.rng.chance(0.5)) await node.kill('SIGTERM')
  await run(backupTool, node.dir, backup)
  await run(restoreTool, backup, dir)
  return serve(round.t, dir)
}

async function pointInTime(round: Round): Promise<ClusterNode> {
  const { t, model, bytes } = round
  const [first, archive, dir] = [await source(round), tempDir(t), newPath(t)]
  await first.kill('SIGTERM')
  const node = await serve(t, first.dir, ['--archive-dir', archive])
  const client = await node.connect()
  t.teardown(() => client.close())
  await model.grow(node, bytes / 20)
  const untilMs = await archived(client)
  await node.call('FLUSHALL')
  await node.kill('SIGTERM')
  await run(restoreTool, archive, dir, '--until', String(untilMs))
  return serve(t, dir)
}

async function compact(round: Round): Promise<ClusterNode> {
  const node = await source(round)
  await node.kill(round.rng.pick(['SIGTERM', 'SIGKILL'] as const))
  await run(compactTool, node.dir)
  return serve(round.t, node.dir)
}

/** The corrupt value is too large to share a record with any of the model's. */
async function repair(round: Round): Promise<ClusterNode> {
  const [node, dir, victim] = [await source(round), newPath(round.t), round.rng.bytes(100_000)]
  await node.call('SET', 'victim', victim)
  await node.kill('SIGTERM')
  const path = join(node.dir, 'store/data.mdb')
  const file = readFileSync(path)
  const at = file.indexOf(victim.subarray(1000, 1016))
  assert(at > 0, 'random bytes are stored as they are')
  file[at] ^= 1
  writeFileSync(path, file)
  await run(checkTool, node.dir, '--repair', dir)
  return serve(round.t, dir)
}

async function fullSync(round: Round): Promise<ClusterNode> {
  const [primary, replica] = [await source(round), await serve(round.t, newPath(round.t))]
  await replica.call('SET', 'replaced', 1)
  await replica.call('REPLICAOF', '127.0.0.1', primary.port)
  await primary.call('WAIT', 1, 0)
  await until('the link is up', async () => (await replica.call<string>('INFO')).includes('master_link_status:up'))
  await replica.call('REPLICAOF', 'NO', 'ONE')
  return replica
}

async function rdbImport(round: Round): Promise<ClusterNode> {
  const [node, file, dir] = [await source(round), `${newPath(round.t)}.rdb`, newPath(round.t)]
  await node.kill('SIGTERM')
  await run(exportTool, node.dir, file)
  await run(importTool, file, '--dir', dir)
  return serve(round.t, dir)
}

async function slotMove(round: Round): Promise<ClusterNode> {
  const cluster = await startCluster(round.t, { shards: 2, args: [...ARGS, '--cluster-node-timeout', '60000'] })
  await cluster.healthy()
  const from = await fill(round, await cluster.primaryOf(TAG))
  const to = cluster.nodes.find(node => node !== from)!
  const { status, err } = await cluster.cli('rebalance', '--slots', String(hashSlot(TAG)), '--to', to.address)
  assert.equal(status, 0, err)
  return to
}

/** The release that RELEASE_MAIN names writes the data. Without it, the fixture of an older format is opened. */
async function upgrade(round: Round): Promise<ClusterNode> {
  const { t, rng, model } = round
  const [root, release] = [tempDir(t), process.env.RELEASE_MAIN]
  if (release !== undefined) {
    const old = await fill(round, await serve(t, root, [], [release]), false)
    await old.kill('SIGTERM')
    return serve(t, root)
  }
  unpack(`version-${rng.between(1, DATA_FORMAT_VERSION - 1)}.tar.br`, root)
  const node = await serve(t, join(root, rng.pick(['store', 'journal'])))
  // Its IDs expire, which may change its digest.
  await node.call('DEL', 'idempotent')
  await model.adopt(node, (await node.call<string[]>('KEYS', '*')).sort())
  return node
}

export const ORIGINS = {
  'a restore': restore,
  'a point-in-time recovery': pointInTime,
  compact,
  'a repair': repair,
  'a full sync': fullSync,
  'an RDB import': rdbImport,
  'a slot move': slotMove,
  'an upgrade': upgrade,
}
