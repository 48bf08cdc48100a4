// The file `shard.json`: what a node has seen of its shard and of the slot map. It shows when etcd has gone back, and
// is enough to write etcd's records again. Backups include it. See docs/format/cluster.md.

import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { hasCode, syncPath, writeFileAtomically } from '../../base/durable-file.js'
import { UsageError } from '../../base/errors.js'
import { reserveOf } from '../../storage/disk/reserve-file.js'
import { encodeRecord, nodeKey, shardKey, SLOTS_KEY } from '../records.js'
import type { NodeRecord, ShardRecord, SlotRange } from '../records.js'
import { isMove, isSpan, moveOf } from '../reshard/plan.js'
import type { Move, Span } from '../reshard/plan.js'
import type { Topology } from '../topology.js'

export const EVIDENCE_FILE = 'shard.json'
const VERSION = 1

/** Orders the states of the slot map. A restored snapshot keeps its records' revisions, even if etcd's is bumped. */
export interface MapVersion {
  readonly generation: number
  readonly revision: number
}

export interface ShardEvidence {
  readonly shard: ShardRecord
  /** Of the shard's record. */
  readonly revision: number
  readonly nodes: readonly NodeRecord[]
  readonly map: MapVersion & { readonly ranges: readonly SlotRange[] }
  /** The shard's slots when this node was last in sync, and so the slots of its data. */
  readonly held?: MapVersion & { readonly slots: readonly Span[] }
  /** The move in progress, if the shard takes part. */
  readonly move?: Move
  /** The directory was made by `millrace backup` or `check --repair`, and has not been in sync since. */
  readonly copy?: 'backup' | 'repair'
}

export interface Contradiction {
  readonly reason: string
  /** It concerns all shards. */
  readonly ofSlots: boolean
  /** The node's shard is not at fault: its directory is in the wrong place. */
  readonly isMisplaced?: boolean
}

export function compareVersions(a: MapVersion, b: MapVersion): number {
  return a.generation - b.generation || a.revision - b.revision
}

export const newestOf = <T extends MapVersion>(maps: T[]): T | undefined => maps.toSorted(compareVersions).at(-1)

export function mapVersionOf(topology: Topology): MapVersion {
  return { generation: topology.generation, revision: topology.revisionOf(SLOTS_KEY) }
}

/** What a node knows once it has accepted `topology`. A spare keeps what it knew of its data. */
export function evidenceFrom(
  topology: Topology,
  { id, incarnation }: Pick<NodeRecord, 'id' | 'incarnation'>,
  before: ShardEvidence | undefined,
): ShardEvidence | undefined {
  const shard = topology.shardOfNode(id)
  if (shard === undefined) return before
  const version = mapVersionOf(topology)
  const slots = topology.rangesOf(shard.id).map(({ from, to }): Span => [from, to])
  const isInSync = shard.inSync[id] === incarnation
  return {
    shard,
    revision: topology.revisionOf(shardKey(shard.id)),
    nodes: shard.nodes.flatMap(one => topology.nodes.get(one) ?? []),
    map: { ...version, ranges: topology.ranges },
    held: isInSync ? { ...version, slots } : before?.held,
    move: isInSync ? moveOf(topology, shard.id) : before?.move,
    copy: isInSync ? undefined : before?.copy,
  }
}

/**
 * Why `topology` cannot have followed from what the node has seen. An older in-sync set is no contradiction: elections
 * compare the members' journals.
 */
export function contradiction(evidence: ShardEvidence, topology: Topology, nodeId: string): Contradiction | undefined {
  const found = contradictionOfHistory(evidence, topology)
  const listedIn = topology.shardOfNode(nodeId)?.id ?? evidence.shard.id
  if (found !== undefined || listedIn === evidence.shard.id) return found
  const reason = `etcd has this node in shard ${listedIn}, but its data is of shard ${evidence.shard.id}`
  return { reason, ofSlots: false, isMisplaced: true }
}

function contradictionOfHistory({ shard: seen, map }: ShardEvidence, topology: Topology): Contradiction | undefined {
  const isSameCluster = map.ranges.some(({ shard }) => topology.shards.has(shard))
  const isMapNewer = compareVersions(mapVersionOf(topology), map) > 0
  if (isSameCluster && !isMapNewer && !isDeepStrictEqual(topology.ranges, map.ranges)) {
    return { reason: 'etcd has an older slot map than this node has seen', ofSlots: true }
  }
  const ofShard = (reason: string): Contradiction => ({ reason, ofSlots: false })
  const shard = topology.shards.get(seen.id)
  // Removing a shard rewrites the slot map.
  if (shard === undefined) return isSameCluster && isMapNewer ? undefined : ofShard(`etcd has no shard ${seen.id}`)
  if (shard.epoch < seen.epoch) return ofShard(`etcd has epoch ${shard.epoch}, but this node has seen ${seen.epoch}`)
  if (shard.epoch > seen.epoch || shard.primary === seen.primary) return undefined
  return ofShard(`etcd names another primary for epoch ${shard.epoch} than this node has seen`)
}

/** @throws UsageError */
export function readEvidence(dir: string): ShardEvidence | undefined {
  const path = join(dir, EVIDENCE_FILE)
  try {
    const { version, ...evidence } = JSON.parse(readFileSync(path, 'utf8'))
    if (version !== VERSION) throw new Error(`it is not of version ${VERSION}`)
    validate(evidence)
    return evidence
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return undefined
    const advice = 'Without it the node keeps its data, but cannot tell whether etcd is out of date'
    throw new UsageError(`Cannot use ${path}: ${(error as Error).message}. ${advice}.`)
  }
}

/** @throws the system's error */
export function writeEvidence(dir: string, evidence: ShardEvidence | undefined): void {
  const path = join(dir, EVIDENCE_FILE)
  if (evidence !== undefined) {
    const bytes = Buffer.from(`${JSON.stringify({ version: VERSION, ...evidence })}\n`)
    return reserveOf(dir).drawFor(() => writeFileAtomically(path, bytes))
  }
  rmSync(path, { force: true })
  syncPath(dir)
}

function validate({ shard, revision, nodes, map, held, move }: ShardEvidence): void {
  encodeRecord(shardKey(shard.id), shard)
  encodeRecord(SLOTS_KEY, { ranges: map.ranges })
  for (const node of nodes) encodeRecord(nodeKey(node.id), node)
  const numbers = [revision, ...[map, held ?? map].flatMap(one => [one.generation, one.revision])]
  if (!numbers.every(Number.isSafeInteger) || held?.slots.every(isSpan) === false || (move && !isMove(move))) {
    throw new Error('a field is malformed')
  }
}
