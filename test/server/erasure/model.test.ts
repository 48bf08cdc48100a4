// The seeded model of erasure: nothing that was removed is in a new copy, or after VACUUM in any file.

import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { readCatalog } from '../../../src/archive/catalog.js'
import { extractStore } from '../../../src/archive/extract.js'
import { backupTool } from '../../../src/cli/admin/backup.js'
import { checkTool } from '../../../src/cli/admin/check.js'
import { compactTool } from '../../../src/cli/admin/compact.js'
import { copyDirectory } from '../../../src/cli/admin/directory-copy.js'
import { queuesOf } from '../../../src/commands/queue/queues-of.js'
import { pagesOf } from '../../support/lmdb-layout.js'
import { seeded, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { until } from '../../support/until.js'
import { runTool } from '../cli/admin/tool-run.js'
import { startNode } from '../replication/harness.js'
import type { Node } from '../replication/harness.js'
import { DELIVERY_STORIES } from './delivery-stories.js'
import { Model, VALUE_STORIES } from './model.js'
import type { Story } from './model.js'
import { lastCommitOf, search, storeOf, strayPages } from './search.js'

const QUIET = { out: () => undefined, err: () => undefined }

/** By story, a place that still has one of its removed markers. */
function leaks(found: Map<string, string>, removed: Iterable<[string, string]>): Record<string, string> {
  return Object.fromEntries(
    Array.from(removed).flatMap(([marker, story]) => (found.has(marker) ? [[story, found.get(marker)!]] : [])),
  )
}

async function afterModel(
  t: Test,
  stories: Record<string, Story>,
): Promise<{ node: Node; model: Model; digest: string }> {
  const [node, model] = [await startNode(t), new Model(seeded())]
  await model.run(node.client, stories, sized(1, 4))
  const [{ expirer }] = node.server.keyspace.databases
  const { timers } = queuesOf(node.server.keyspace)
  // A timer that is left, such as the one that forgets a schedule's receipt, would change the digest of a copy.
  await until('all has expired', () => Math.min(expirer.soonestExpiryMs, timers.soonestMs) > Date.now() + 60_000)
  await node.say('SAVE')
  return { node, model, digest: await node.say('DEBUG DIGEST') }
}

function holdsOnlyLive(t: Test, what: string, dir: string, model: Model, removed: Iterable<[string, string]>): void {
  const found = search(dir)
  t.same(leaks(found, removed), {}, `${what} has nothing that was removed`)
  t.same(
    [...model.live].filter(marker => !found.has(marker)),
    [],
    `the search finds all live markers in ${what}`,
  )
}

async function opensWhole(t: Test, dir: string, digest: string): Promise<void> {
  t.match(await runTool(checkTool, dir), { status: 0 })
  const node = await startNode(t, {}, dir)
  t.equal(await node.say('DEBUG DIGEST'), digest)
  await node.server.close({ save: false })
}

t.test('after VACUUM, no file holds a removed marker', async t => {
  const { node, model, digest } = await afterModel(t, VALUE_STORIES)
  const removed = model.removed
  const places = new Set(Object.values(leaks(search(node.dir), removed)))
  t.ok(places.has('store/data.mdb') && places.size > 1, `before it, the search finds some in: ${[...places]}`)
  const separators = pagesOf(storeOf(node.dir)).flatMap(page => (page.kind === 'branch' ? page.nodes : []))
  t.ok(
    separators.some(({ key }) => model.removed.has(key.toString('latin1', 5, 21))),
    'and in a branch of LMDB',
  )
  const commit = lastCommitOf(storeOf(node.dir))
  t.equal(await node.say('VACUUM'), 'OK')
  await node.server.close({ save: false })
  holdsOnlyLive(t, 'the directory', node.dir, model, removed)
  t.same(strayPages(node.dir, commit), [])
  await opensWhole(t, node.dir, digest)
})

t.test('no copy holds a removed marker, nor does a vacuumed directory, also of delivery state', SLOW, async t => {
  const { node, model, digest } = await afterModel(t, { ...VALUE_STORIES, ...DELIVERY_STORIES })
  await node.server.close({ save: false })
  const [backup, compacted, archived, base, vacuumed] = Array.from({ length: 5 }, () => tempDir(t))
  t.same(await runTool(backupTool, node.dir, backup).then(({ status, err }) => [status, /warning/.test(err)]), [
    0,
    false,
  ])
  for (const dir of [compacted, archived, vacuumed]) await copyDirectory(node.dir, dir, QUIET)
  await runTool(compactTool, compacted)
  const vacuuming = await startNode(t, {}, vacuumed)
  t.equal(await vacuuming.say('VACUUM'), 'OK')
  await vacuuming.server.close({ save: false })
  holdsOnlyLive(t, 'the vacuumed directory', vacuumed, model, model.removed)

  const [primary, replica] = [await startNode(t, {}, node.dir), await startNode(t)]
  await replica.follow(primary)
  await replica.server.close({ save: false })

  const archiveDir = tempDir(t)
  const archiving = await startNode(t, { archiveDir }, archived)
  await until('a base is archived', () => archiving.server.archiver!.status === 'ok')
  extractStore(join(base, 'store'), readCatalog(archiveDir)[0].bases[0], () => undefined)

  for (const [what, dir] of Object.entries({ backup, compacted, replica: replica.dir, base })) {
    holdsOnlyLive(t, what, dir, model, model.removed)
    t.same(strayPages(dir), [], `${what} has zeros where it has no row`)
    if (dir !== base) await opensWhole(t, dir, digest)
  }
})
