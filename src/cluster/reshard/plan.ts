// The etcd record that lists the slot moves still to be made. Nodes work on the first. See docs/format/resharding.md.

import { SLOT_COUNT } from 'millrace-shared/hash-slot'
import { UsageError } from '../../base/errors.js'
import type { SlotRange, SlotsRecord } from '../records.js'
import type { Topology } from '../topology.js'

export const PLAN_KEY = 'reshard'
/** In the target's error, these words make the source cancel the plan instead of trying again. */
export const NO_ROOM = 'the slots do not fit on this shard'

/** Both ends are included. */
export type Span = readonly [from: number, to: number]

export interface Move {
  /** Shard ids. */
  readonly source: string
  readonly target: string
  readonly slots: readonly Span[]
}

const PHASES = ['copy', 'clean', 'undo'] as const

export interface Plan {
  readonly id: string
  /** Of the first move. 'clean': the target owns the slots. 'undo': it was cancelled before that. */
  readonly phase: (typeof PHASES)[number]
  /** Never empty. */
  readonly moves: readonly Move[]
  /** Of the moves that have left the list. */
  readonly movedSlots: number
}

/** @throws UsageError when it is malformed */
export function planOf(topology: Topology): Plan | undefined {
  const plan = topology.get<Plan>(PLAN_KEY)
  if (plan === undefined) return undefined
  const { phase, moves, movedSlots } = plan
  const hasMoves = Array.isArray(moves) && moves.length > 0 && moves.every(isMove)
  if (hasMoves && PHASES.includes(phase) && Number.isInteger(movedSlots)) return plan
  throw new UsageError(`the cluster record '${PLAN_KEY}' is malformed`)
}

export function isMove(move: Partial<Move> | null | undefined): boolean {
  if (typeof move?.source !== 'string' || typeof move.target !== 'string' || move.source === move.target) return false
  return Array.isArray(move.slots) && move.slots.length > 0 && move.slots.every(isSpan)
}

/** The move in progress, if the shard takes part. A malformed plan has none. */
export function moveOf(topology: Topology, shardId: string): Move | undefined {
  const move = topology.get<Partial<Plan>>(PLAN_KEY)?.moves?.[0]
  return isMove(move) && [move!.source, move!.target].includes(shardId) ? move : undefined
}

export function isSpan(span: unknown): span is Span {
  if (!Array.isArray(span) || span.length !== 2 || !span.every(Number.isInteger)) return false
  return span[0] >= 0 && span[0] <= span[1] && span[1] < SLOT_COUNT
}

/** The shard whose primary must act next. */
export function actorOf({ phase, moves: [move] }: Plan): string {
  return phase === 'undo' ? move.target : move.source
}

export function withoutFirstMove(plan: Plan): Plan | undefined {
  const [first, ...moves] = plan.moves
  if (moves.length === 0) return undefined
  return { ...plan, phase: 'copy', moves, movedSlots: plan.movedSlots + slotsIn(first.slots).length }
}

export function cancelled(plan: Plan): Plan {
  return { ...plan, phase: plan.phase === 'copy' ? 'undo' : plan.phase, moves: plan.moves.slice(0, 1) }
}

export function slotsIn(spans: readonly Span[]): number[] {
  return spans.flatMap(([from, to]) => Array.from({ length: to - from + 1 }, (_, i) => from + i))
}

export function spansOf(slots: readonly number[]): Span[] {
  const spans: [number, number][] = []
  for (const slot of slots.toSorted((a, b) => a - b)) {
    const last = spans.at(-1)
    if (last?.[1] === slot - 1) last[1] = slot
    else spans.push([slot, slot])
  }
  return spans
}

export function formatSpans(spans: readonly Span[]): string {
  return spans.map(([from, to]) => (from === to ? from : `${from}-${to}`)).join(',')
}

/** The slot map once `move` is made. */
export function slotsAfter(topology: Topology, move: Move): SlotsRecord {
  const owners: (string | undefined)[] = Array.from({ length: SLOT_COUNT })
  for (const { from, to, shard } of topology.ranges) owners.fill(shard, from, to + 1)
  for (const [from, to] of move.slots) owners.fill(move.target, from, to + 1)
  return { ranges: rangesOfOwners(owners) }
}

/** @param owners shard ids by slot */
export function rangesOfOwners(owners: readonly (string | undefined)[]): SlotRange[] {
  const ranges: SlotRange[] = []
  for (const [slot, shard] of owners.entries()) {
    if (shard === undefined) continue
    ranges.push({ from: owners[slot - 1] === shard ? ranges.pop()!.from : slot, to: slot, shard })
  }
  return ranges
}
