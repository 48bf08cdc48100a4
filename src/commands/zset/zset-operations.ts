// Unions, intersections and differences of sorted sets and sets. Where scores meet, the order of additions is that of
// Redis, smallest input first, because sums of doubles depend on it.

import { SetValue } from '../../types/set/set-value.js'
import { LargeMap } from '../../base/large-map.js'
import { MAP_ENTRY_BYTES, WorkingMemory, SCORED_BYTES } from '../../base/working-memory.js'
import type { ScoredMember, ZsetValue } from '../../types/zset/zset-value.js'

export type Aggregate = 'sum' | 'min' | 'max' | 'count'

const SET_SCORE = 1
/** Members that are taken from an extra copy of the first input rather than looked up in the others, at most. */
const COPIED_MAX = 1_000_000

/** One input; undefined stands for a key that is not there. */
export class Source {
  weight = 1

  constructor(readonly value: ZsetValue | SetValue | undefined) {}

  get count(): number {
    return this.value?.count ?? 0
  }

  each(visit: (member: string, score: number) => void): void {
    const { value } = this
    if (value instanceof SetValue) value.each(member => visit(member, SET_SCORE))
    else value?.each(visit)
  }

  /** Calls `test` with each member until it says true. */
  some(test: (member: string, score: number) => boolean): void {
    const { value } = this
    if (value instanceof SetValue) value.some(member => test(member, SET_SCORE))
    else value?.some(test)
  }

  scoreOf(member: string): number | undefined {
    const { value } = this
    if (value instanceof SetValue) return value.has(member) ? SET_SCORE : undefined
    return value?.scoreOf(member)
  }
}

export function unite(sources: readonly Source[], aggregate: Aggregate, budget = new WorkingMemory()): ScoredMember[] {
  const members: ScoredMember[] = []
  const byName = new LargeMap<string, { score: number }>()
  smallestFirst(sources).forEach((source, i) => {
    // Nothing looks up the members of the last source, which is the largest.
    const indexed = i < sources.length - 1
    source.each((member, score) => {
      const weighted = number(contribution(aggregate, source, score))
      const known = byName.get(member)
      if (known !== undefined) {
        known.score = aggregated(aggregate, known.score, weighted)
        return
      }
      budget.charge(SCORED_BYTES + member.length + (indexed ? MAP_ENTRY_BYTES : 0))
      const added = { member, score: weighted }
      members.push(added)
      if (indexed) byName.add(member, added)
    })
  })
  return inOrder(members)
}

export function intersect(
  sources: readonly Source[],
  aggregate: Aggregate,
  budget = new WorkingMemory(),
): ScoredMember[] {
  const [first, ...others] = smallestFirst(sources)
  const members: ScoredMember[] = []
  first.each((member, score) => {
    let sum = number(contribution(aggregate, first, score))
    for (const other of others) {
      const found = other.value === first.value ? score : other.scoreOf(member)
      if (found === undefined) return
      sum = aggregated(aggregate, sum, contribution(aggregate, other, found))
    }
    budget.charge(SCORED_BYTES + member.length)
    members.push({ member, score: sum })
  })
  return inOrder(members)
}

/** Size of the intersection; counts no further than `limit` unless that is 0. */
export function countIntersection(sources: readonly Source[], limit: number): number {
  const [first, ...others] = smallestFirst(sources)
  let count = 0
  first.some(member => {
    for (const other of others) {
      if (other.value !== first.value && other.scoreOf(member) === undefined) return false
    }
    return ++count === limit
  })
  return count
}

/** Members of the first that no other has. */
export function subtract(sources: readonly Source[], budget = new WorkingMemory()): ScoredMember[] {
  const [first, ...rest] = sources
  const others = rest.filter(other => other.value !== undefined)
  if (first.value === undefined || others.some(other => other.value === first.value)) return []
  const members: ScoredMember[] = []
  const othersCount = others.reduce((sum, other) => sum + other.count, 0)
  if (first.count * others.length <= othersCount * 2 || first.count > COPIED_MAX) {
    others.sort((a, b) => b.count - a.count)
    first.each((member, score) => {
      if (others.some(other => other.scoreOf(member) !== undefined)) return
      budget.charge(SCORED_BYTES + member.length)
      members.push({ member, score })
    })
  } else {
    const scores = new Map<string, number>()
    first.each((member, score) => {
      budget.charge(SCORED_BYTES + MAP_ENTRY_BYTES + member.length)
      scores.set(member, score)
    })
    for (const other of others) other.each(member => void scores.delete(member))
    for (const [member, score] of scores) members.push({ member, score })
  }
  return inOrder(members)
}

/** Inputs of the same size keep their order. */
function smallestFirst(sources: readonly Source[]): Source[] {
  return [...sources].sort((a, b) => a.count - b.count)
}

function contribution(aggregate: Aggregate, { weight }: Source, score: number): number {
  return aggregate === 'count' ? weight : weight * score
}

function aggregated(aggregate: Aggregate, a: number, b: number): number {
  if (aggregate === 'sum' || aggregate === 'count') return number(a + b)
  if (aggregate === 'min') return b < a ? b : a
  return b > a ? b : a
}

/** Infinities that cancel each other, or meet a weight of 0, make 0. */
function number(value: number): number {
  return value === value ? value : 0
}

function inOrder(members: ScoredMember[]): ScoredMember[] {
  return members.sort((a, b) => {
    if (a.score !== b.score) return a.score < b.score ? -1 : 1
    return a.member < b.member ? -1 : 1
  })
}
