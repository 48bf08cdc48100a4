// The keys that one connection follows, and which of them are ready: they may have something to report.
//
// Invariant: a follow is in exactly one of its set's two lists, as its Ready bit says.

import { assert } from '../../../base/assert.js'
import type { KeyEntry } from '../../../keyspace/keyspace.js'

/** No key has this character, since keys are latin1. */
const WAIT_KEY_MARK = '\u0101'
/** A follow with its place in a Map and the header of its name. */
export const FOLLOW_BYTES = 184

/** Bits of Follow.state. A subclass may use the others. */
export const State = {
  Ready: 1,
  /** The key has changed since it was last read to its end. */
  Behind: 2,
  /** Of a follow that is Behind: wouldLose() was asked since the key last changed, and gave Loses. */
  Assessed: 256,
  Loses: 512,
} as const

/** One key of one set. It holds no value, so the key can be unloaded. */
export abstract class Follow {
  state = 0
  /** Its neighbours in a list of its set. */
  previous: Follow | undefined = undefined
  next: Follow | undefined = undefined
  /** The follows of the same key in other sets. */
  previousOfKey: Follow | undefined = undefined
  nextOfKey: Follow | undefined = undefined

  constructor(
    readonly set: FollowSet,
    readonly key: string,
  ) {}

  /** Of all the names that it keeps. */
  get nameBytes(): number {
    return this.key.length
  }

  /** Whether the client would miss something if the key's stream were removed. Must not read the store. */
  wouldLose(_entry: KeyEntry): boolean {
    return false
  }

  /** Whatever the key holds is about to be removed or replaced. @param isLoss as wouldLose() has said */
  abstract onRemoving(isLoss: boolean): void

  /** A full sync has replaced all data, probably with a later state of the same keys. */
  abstract onResynced(): void

  /** It was idle, and is about to be ready. Must not read the store. */
  onReady(): void {}
}

class FollowList {
  first: Follow | undefined = undefined
  #last: Follow | undefined = undefined

  push(follow: Follow): void {
    follow.previous = this.#last
    follow.next = undefined
    if (this.#last === undefined) this.first = follow
    else this.#last.next = follow
    this.#last = follow
  }

  delete({ previous, next }: Follow): void {
    if (previous === undefined) this.first = next
    else previous.next = next
    if (next === undefined) this.#last = previous
    else next.previous = previous
  }

  /** Moves all of `other` to the end. */
  takeAll(other: FollowList): void {
    const [first, last] = [other.first, other.#last]
    if (first === undefined) return
    const { next } = first
    this.push(first)
    first.next = next
    this.#last = last
    other.first = other.#last = undefined
  }
}

export class FollowSet {
  size = 0
  nameBytes = 0
  /** It has had a key. */
  hasFollowed = false
  /** The database of all its keys. It can change while the set is empty. */
  database = 0
  /** What a blocked reader of the set waits on, in place of its keys. */
  readonly waitKey: string
  /** By key, its follows that are not the first of their key. See Followers. */
  readonly later = new Map<string, Follow>()
  readonly #ready = new FollowList()
  readonly #idle = new FollowList()

  constructor(readonly owner: { readonly id: number; readonly databaseIndex: number }) {
    this.waitKey = WAIT_KEY_MARK + owner.id
  }

  get memoryBytes(): number {
    return this.size * FOLLOW_BYTES + this.nameBytes
  }

  /** The one whose turn it is. `next` leads to the other ready ones. */
  get firstReady(): Follow | undefined {
    return this.#ready.first
  }

  /** Undefined if the set is empty. */
  get any(): Follow | undefined {
    return this.#ready.first ?? this.#idle.first
  }

  /** For Followers, which also knows the follow by its key. */
  add(follow: Follow): void {
    assert(follow.set === this, 'a follow joins its own set')
    this.#listOf(follow).push(follow)
    this.hasFollowed = true
    this.size++
    this.nameBytes += follow.nameBytes
  }

  /** For Followers. */
  delete(follow: Follow): void {
    this.#listOf(follow).delete(follow)
    this.size--
    this.nameBytes -= follow.nameBytes
  }

  /** One that is ready already keeps its turn. It wakes no reader. */
  makeReady(follow: Follow): void {
    if ((follow.state & State.Ready) !== 0) return
    follow.onReady()
    this.requeue(follow, true)
  }

  /** For Followers, which has marked all its follows as ready. */
  allAreReady(): void {
    this.#ready.takeAll(this.#idle)
  }

  /** Puts it behind all that are ready, or among the idle ones. */
  requeue(follow: Follow, isReady: boolean): void {
    this.#listOf(follow).delete(follow)
    follow.state = isReady ? follow.state | State.Ready : follow.state & ~State.Ready
    this.#listOf(follow).push(follow)
  }

  #listOf({ state }: Follow): FollowList {
    return (state & State.Ready) === 0 ? this.#idle : this.#ready
  }
}

export function isSetKey(key: string): boolean {
  return key.startsWith(WAIT_KEY_MARK)
}
