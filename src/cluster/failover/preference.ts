// Which of the nodes that are safe to promote is the best.

import type { NodeHealth } from '../records.js'
import type { Topology } from '../topology.js'

const DEFAULT_PRIORITY = 100

/** Negative if `a` is the better: by intact data, a disk that answers, free space, and then `replica-priority`. */
export function compareHealth(a: NodeHealth, b: NodeHealth): number {
  const rank = ({ priority = DEFAULT_PRIORITY }: NodeHealth): number => priority || 2 ** 31
  const fault = ({ corrupt, diskStalled, diskFull }: NodeHealth): number =>
    (corrupt ? 4 : 0) + (diskStalled ? 2 : 0) + (diskFull ? 1 : 0)
  return fault(a) - fault(b) || rank(a) - rank(b)
}

/**
 * Whether a node is worth a failover from a primary whose sync has stalled for `stalledMs`. Its own syncs must have
 * been much faster for a while, so that nodes on one slow disk do not pass the shard around.
 */
export function relievesStall(node: NodeHealth, stalledMs: number): boolean {
  return !node.diskStalled && !node.diskFull && !node.corrupt && 2 * 1000 * (node.longestSync ?? 0) < stalledMs
}

/** Without an operator naming it. */
export function isPromotable({ priority }: NodeHealth): boolean {
  return priority !== 0
}

/** The promotable nodes among `ids`, best first. One that does not reach etcd would not learn of its promotion. */
export function successorsAmong(topology: Topology, ids: readonly string[]): string[] {
  const online = ids.flatMap(id => topology.presence.get(id) ?? [])
  return online
    .filter(isPromotable)
    .sort(compareHealth)
    .map(({ id }) => id)
}
