// Which of some IDs any group of a stream refers to: has pending, or has yet to come to.

import { compareIds, formatId, ID_MAX } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { ascending } from '../id-order.js'
import type { StreamGroup, StreamValue } from '../stream-value.js'
import { GROUPS_MIN, searchGroups } from './group-search.js'
import type { GroupSearch } from './group-search.js'
import { isUnread, neededAmong, needsAllAfter, needsNoneOf } from './unread.js'

/** So many groups that need no search take as long as one that does. */
const SETTLED_PER_GROUP = 32

/**
 * Those of `ids` that a group has pending or has not come to yet, as text; also such without an entry.
 * @param except what this group has pending does not count
 * @throws PageMiss among very many groups, from a command that has changed nothing
 */
export function referencedAmong(
  stream: StreamValue,
  ids: readonly StreamId[],
  except?: StreamGroup,
): ReadonlySet<string> {
  const sorted = ascending(ids)
  return searchGroups({
    stream,
    mayLast: stream.groupCount >= GROUPS_MIN,
    name: () => `among ${except?.name ?? ''} ${sorted.map(formatId).join(' ')}`,
    make: () => new ReferenceSearch(stream, sorted, except),
  }).referenced
}

class ReferenceSearch implements GroupSearch {
  #groups!: Iterator<StreamGroup, undefined>
  /** Whose turn it is; it stays so when it has to be read in parts. */
  #group: StreamGroup | undefined
  /** Not known to be referred to. */
  #open!: readonly StreamId[]
  /** By ID as text: a group that refers to it. */
  #found!: Map<string, { readonly id: StreamId; readonly group: StreamGroup }>

  constructor(
    readonly stream: StreamValue,
    readonly ids: readonly StreamId[],
    readonly except: StreamGroup | undefined,
  ) {
    this.begin()
  }

  begin(): void {
    const { stream, ids } = this
    this.#found = new Map()
    this.#open = ids
    let slowest: StreamGroup | undefined
    let readByAll: StreamId = ID_MAX
    for (const group of stream.eachGroup()) {
      const reach = needsAllAfter(group)
      if (slowest !== undefined && compareIds(reach, readByAll) >= 0) continue
      slowest = group
      readByAll = reach
    }
    const unread = ids.filter(id => compareIds(id, readByAll) > 0)
    if (slowest !== undefined) this.#take(slowest, unread)
    this.#groups = stream.eachGroup()
    this.#group = undefined
  }

  get referenced(): ReadonlySet<string> {
    return new Set(this.#found.keys())
  }

  some(max: number): boolean {
    for (let left = max; left > 0;) {
      // Nothing more is asked about what one group refers to: of very many groups mostly the first ones answer.
      if (this.#open.length === 0) return false
      const group = (this.#group ??= this.#groups.next().value)
      if (group === undefined) return false
      const isSettled = group === this.except || needsNoneOf(group, this.#open)
      left -= isSettled ? 1 / SETTLED_PER_GROUP : 1
      const pending = isSettled ? undefined : neededAmong(group, this.#open)
      this.#group = undefined
      if (pending === undefined || pending.count === 0) continue
      this.#take(
        group,
        Array.from({ length: pending.count }, (_, i) => pending.at(i)),
      )
    }
    return true
  }

  #take(group: StreamGroup, ids: readonly StreamId[]): void {
    for (const id of ids) this.#found.set(formatId(id), { id, group })
    this.#open = this.#open.filter(id => !this.#found.has(formatId(id)))
  }

  /** It begins anew when one of the references that were found is not there any more. */
  holds(): boolean {
    for (const { id, group } of this.#found.values()) {
      if (this.#refersTo(group, id)) continue
      this.begin()
      return false
    }
    return true
  }

  #refersTo(group: StreamGroup, id: StreamId): boolean {
    if (group.dropped) return false
    if (isUnread(group, id)) return true
    return group !== this.except && group.pending(id) !== undefined
  }
}
