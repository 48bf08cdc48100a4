// Compares a small part of a key, also between a primary that takes writes and its replica.

import { isDeepStrictEqual } from 'node:util'
import type { Finding, Reply, ServerPair } from './verify-pair.js'

/** A value that flips back and forth can look constant on the primary, but hardly so many times in a row. */
const ROUNDS = 5

/** Something that changes independently of the rest of a reply. */
export interface Fact extends Omit<Finding, 'changing'> {
  readonly value?: Reply
  /** Needed if `what` may be abbreviated. */
  readonly id?: string
  /** Passes if either server lacks it. */
  readonly optional?: boolean
  readonly tolerance?: () => number
  readonly describe?: (values: Reply[]) => Finding | undefined
}

/**
 * A replica is read between two reads of its primary, once it has caught up with the first. It must then show every
 * fact on which those two agree. A fact that does not pass in any round is a difference if it never changed on the
 * primary, and is otherwise reported as changing.
 * @returns the last reply of each server
 */
export async function* compareFacts<T>(
  pair: ServerPair,
  read: (side: number) => Promise<T>,
  factsOf: (reply: T) => Fact[],
): AsyncGenerator<Finding | undefined, T[], undefined> {
  const { primary, isLive } = pair
  const replies: T[] = []
  const sides: Map<string, Fact>[] = []
  const load = async (side: number): Promise<void> => {
    replies[side] = await read(side)
    sides[side] = new Map(factsOf(replies[side]).map(fact => [fact.id ?? fact.what, fact]))
  }
  await Promise.all(isLive ? [load(primary)] : [load(0), load(1)])
  const changed = new Set<string>()
  let open: Map<string, Fact> | undefined
  for (let round = 0; round < (isLive ? ROUNDS : 1) && open?.size !== 0; round++) {
    const before = sides[primary]
    if (isLive) {
      await pair.caughtUp()
      await load(1 - primary)
      await load(primary)
    }
    open ??= new Map([...before, ...sides[1 - primary]])
    for (const id of open.keys()) {
      if (!agree(before.get(id), sides[primary].get(id))) changed.add(id)
      else if (agree(sides[0].get(id), sides[1].get(id))) open.delete(id)
    }
  }
  for (const [id, { what, minor, flag, describe }] of open!) {
    const values = sides.map(side => side.get(id)?.value ?? null)
    const missing = pair.missing(what, sides[0].has(id), sides[1].has(id))
    if (changed.has(id)) yield { what, changing: true }
    else yield { ...(missing ?? describe?.(values) ?? pair.differs(what, values)!), minor, flag }
  }
  return replies
}

function agree(a: Fact | undefined, b: Fact | undefined): boolean {
  if (a === undefined || b === undefined) return a === b || (a ?? b)!.optional === true
  if (a.optional === true && (a.value === null || b.value === null)) return true
  return isDeepStrictEqual(a.value, b.value) || Math.abs(Number(a.value) - Number(b.value)) <= (a.tolerance?.() ?? -1)
}
