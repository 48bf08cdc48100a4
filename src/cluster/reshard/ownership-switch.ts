// The etcd transaction that gives a move's slots to the target, and how its outcome is learned.

import { setTimeout as sleep } from 'node:timers/promises'
import { nodeKey, PREFIXES_KEY, shardKey, SLOTS_KEY } from '../records.js'
import type { LocalNode } from '../local-node.js'
import type { Topology } from '../topology.js'
import { PLAN_KEY, planOf, slotsAfter } from './plan.js'

const RETRY_MS = 100

/**
 * Resolves only when the transaction can no longer commit and `node.topology` shows its outcome, however long that
 * takes. Until then the caller must not serve the slots.
 * @param start the view in which the copy began. It is void after a change of the plan or of the prefix
 * definitions, an election or a restart.
 * @param closing the process is ending; rejects with the outcome unknown
 */
export async function switchOwner(
  node: Pick<LocalNode, 'topology'> & { readonly store: Pick<LocalNode['store'], 'commit'> },
  start: Topology,
  closing: AbortSignal,
): Promise<void> {
  const plan = planOf(start)!
  const [move] = plan.moves
  const shards = [move.source, move.target].map(id => start.shards.get(id)!)
  // A node rewrites its record at each startup, before it serves.
  const fixed = [PLAN_KEY, SLOTS_KEY, PREFIXES_KEY, ...shards.map(({ primary }) => nodeKey(primary))]
  const isCurrent = (view: Topology): boolean =>
    fixed.every(key => view.revisionOf(key) === start.revisionOf(key)) &&
    shards.every(({ id, epoch }) => view.shards.get(id)?.epoch === epoch)
  const change = {
    write: { [SLOTS_KEY]: slotsAfter(start, move), [PLAN_KEY]: { ...plan, phase: 'clean' } },
    unchanged: [...fixed, ...shards.map(({ id }) => shardKey(id))],
  }
  // Every try compares the plan's revision and changes it, so at most one commits, and it voids those still in flight.
  // A node that no longer trusts etcd keeps its view, and so its doubt, until the cluster is recovered.
  while (isCurrent(node.topology)) {
    await node.store.commit(node.topology, change).catch(() => undefined)
    if (isCurrent(node.topology)) await sleep(RETRY_MS, undefined, { signal: closing })
  }
}
