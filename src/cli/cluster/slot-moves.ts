// Hands a plan of slot moves to the nodes, and shows their progress. They carry it out with or without this process.

import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { systemClock } from 'millrace-shared/clock'
import { UsageError } from '../../base/errors.js'
import { RECOVER_ADVICE } from '../../cluster/evidence/guard.js'
import { SLOTS_KEY } from '../../cluster/records.js'
import { actorOf, formatSpans, NO_ROOM, PLAN_KEY, planOf, slotsIn, spansOf } from '../../cluster/reshard/plan.js'
import type { Move, Plan } from '../../cluster/reshard/plan.js'
import type { Topology } from '../../cluster/topology.js'
import { fieldsOf } from '../admin/verify-pair.js'
import type { Reply } from '../admin/verify-pair.js'
import type { ClusterAdmin } from './admin.js'
import { shardName } from './shard-names.js'

const POLL_MS = 100
const LINE_PAUSE_US = 1_000_000
const MIB = 1024 * 1024

export interface ReshardingStatus {
  readonly movedSlots: number
  readonly totalSlots: number
  /** The current move, in words. */
  readonly move: string
  readonly state: string
  readonly keys: number
  readonly copiedKeys: number
  readonly sentBytes: number
  readonly backlogBytes: number
  /** Why the move's last attempt failed. */
  readonly error?: string
}

export class MovesCancelled extends UsageError {}
/** The nodes have cancelled the moves, because one did not fit its target. */
export class MovesStopped extends MovesCancelled {}

type Choice = (topology: Topology) => Move[]

export function countSlots(moves: readonly Move[]): number {
  return moves.reduce((sum, { slots }) => sum + slotsIn(slots).length, 0)
}

export function describeMove(admin: ClusterAdmin, topology: Topology, { slots, source, target }: Move): string {
  return `${formatSpans(slots)} from ${shardName(admin, topology, source)} to ${shardName(admin, topology, target)}`
}

/** Undefined when no slots are being moved. `error` says why the last attempt of the current move failed. */
export async function readResharding(admin: ClusterAdmin, topology: Topology): Promise<ReshardingStatus | undefined> {
  const plan = planOf(topology)
  if (plan === undefined) return undefined
  const fields = await moveStatus(admin, shardName(admin, topology, actorOf(plan)))
  return {
    movedSlots: plan.movedSlots,
    totalSlots: plan.movedSlots + countSlots(plan.moves),
    move: describeMove(admin, topology, plan.moves[0]),
    state: fields.state === 'idle' ? 'waiting' : String(fields.state),
    keys: Number(fields.keys ?? 0),
    copiedKeys: Number(fields['copied-keys'] ?? 0),
    sentBytes: Number(fields['sent-bytes'] ?? 0),
    backlogBytes: Number(fields['backlog-bytes'] ?? 0),
    error: String(fields['last-error']) || undefined,
  }
}

export function formatResharding(status: ReshardingStatus): string {
  const { keys, copiedKeys, sentBytes, backlogBytes, error } = status
  const facts = [
    status.state,
    keys > 0 && `${copiedKeys} of ${Math.max(keys, copiedKeys)} keys`,
    sentBytes > 0 && `${(sentBytes / MIB).toFixed(1)} MiB sent, ${(backlogBytes / MIB).toFixed(1)} MiB behind`,
    error !== undefined && `last error: ${error}`,
  ]
  return `${status.movedSlots} of ${status.totalSlots} slots moved; ${status.move}: ${facts.filter(Boolean).join(', ')}`
}

/** A move begins by emptying its slots on the target, and keys that are hidden there may be the last copy. */
async function refuseHiddenKeys(admin: ClusterAdmin, topology: Topology, moves: readonly Move[]): Promise<void> {
  for (const target of new Set(moves.map(move => move.target))) {
    const address = shardName(admin, topology, target)
    const incoming = new Set(moves.flatMap(move => (move.target === target ? slotsIn(move.slots) : [])))
    const { keys = [] } = (await admin.account(address).catch(() => undefined)) ?? {}
    const hidden = keys.map(([slot]) => slot).filter(slot => incoming.has(slot))
    if (hidden.length === 0) continue
    throw new UsageError(
      `${address} has hidden keys in slots ${formatSpans(spansOf(hidden))}, which the move would delete; ` +
        `${RECOVER_ADVICE}, or give up those keys with 'rebalance --force'`,
    )
  }
}

/** @throws UsageError while there is another plan */
export async function startMoves(admin: ClusterAdmin, choose: Choice, force = false): Promise<Move[]> {
  const before = await admin.topology()
  if (!force && planOf(before) === undefined) await refuseHiddenKeys(admin, before, choose(before))
  let moves: Move[] = []
  await admin.update(topology => {
    if (planOf(topology) !== undefined) throw new UsageError('slots are being moved; see: millrace cluster status')
    moves = choose(topology)
    const plan: Plan = { id: randomUUID(), phase: 'copy', moves, movedSlots: 0 }
    return moves.length === 0 ? undefined : { write: { [PLAN_KEY]: plan }, unchanged: [SLOTS_KEY] }
  })
  return moves
}

/** Waits for an earlier plan, makes the moves, and resolves with the number of their slots. */
export async function makeMoves(admin: ClusterAdmin, choose: Choice, force = false): Promise<number> {
  const earlier = planOf(await admin.topology())
  await untilMade(admin, earlier?.phase === 'undo' ? [] : (earlier?.moves ?? []))
  const moves = await startMoves(admin, choose, force)
  await untilMade(admin, moves)
  return countSlots(moves)
}

/** Until there is no plan. Gives up when the nodes have been stuck for --timeout, or the moves were cancelled. */
export async function untilMade(admin: ClusterAdmin, moves: readonly Move[]): Promise<void> {
  let status: ReshardingStatus | undefined
  let printedUs = -Infinity
  const obstacle = async (topology: Topology): Promise<string | undefined> => {
    const sentBefore = status?.sentBytes || Infinity
    status = await readResharding(admin, topology)
    if (status === undefined || status.sentBytes > sentBefore) return undefined
    const stuck = status.state === 'waiting' || (status.error !== undefined && status.state !== 'cleaning')
    return stuck ? formatResharding(status) : undefined
  }
  for (; ; await sleep(POLL_MS)) {
    await admin.until(obstacle).catch((error: Error) => {
      throw new UsageError(`${error.message}. The nodes keep trying; to stop them: millrace cluster rebalance --cancel`)
    })
    if (status === undefined) break
    if (systemClock.monotonicUs() - printedUs < LINE_PAUSE_US) continue
    printedUs = systemClock.monotonicUs()
    admin.output.err(`${formatResharding(status)}\n`)
  }
  const left = moves.filter(({ slots, target }) => admin.store.topology.shardOfSlot(slots[0][0])?.id !== target)
  if (left.length === 0) return
  const source = shardName(admin, admin.store.topology, left[0].source)
  const reason = (await moveStatus(admin, source))['last-error']
  if (!String(reason).includes(NO_ROOM)) {
    throw new MovesCancelled(`the moves were cancelled with ${countSlots(left)} slots left`)
  }
  throw new MovesStopped(`the moves were stopped with ${countSlots(left)} slots left. ${reason}`)
}

async function moveStatus(admin: ClusterAdmin, address: string): Promise<Partial<Record<string, Reply>>> {
  const unreachable = ({ message }: Error): Reply => ['state', 'unreachable', 'last-error', message]
  return fieldsOf(await admin.call<Reply>(address, ['SLOTMOVE', 'STATUS']).catch(unreachable))
}
