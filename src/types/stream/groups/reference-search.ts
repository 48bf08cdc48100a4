// Which of some IDs any group of a stream refers to: has pending, or has yet to come to.

import { compareIds, formatId, ID_MAX } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { StreamGroup, StreamValue } from '../stream-value.js'
import { GROUPS_MIN, searchGroups } from './group-search.js'
import type { GroupSearch } from './group-search.js'
import { isUnread, neededAmong, needsAllAfter, needsNoneOf } from './unread.js'

/** So many groups that need no search take as long as one that does. */
const SETTLED_PER_GROUP = 32

/** What is searched, which also tells searches apart. */
export interface ReferenceQuery {
  readonly stream: StreamValue
  /** Ascending. */
  readonly ids: readonly StreamId[]
  /** What this group has pending does not count. */
  readonly except: StreamGroup | undefined
  groups(): Iterator<StreamGroup>
  readonly groupCount: number
}

/** The IDs, as text. @throws PageMiss as searchGroups() */
export function findReferences(query: ReferenceQuery): ReadonlySet<string> {
  return searchGroups({
    stream: query.stream,
    mayLast: query.groupCount >= GROUPS_MIN,
    name: () => `among ${query.except?.name ?? ''} ${query.ids.map(formatId).join(' ')}`,
    make: () => new ReferenceSearch(query),
  }).referenced
}

class ReferenceSearch implements GroupSearch {
  #groups!: Iterator<StreamGroup>
  /** Whose turn it is; it stays so when it has to be read in parts. */
  #group: StreamGroup | undefined
  /** Not known to be referred to. */
  #open!: readonly StreamId[]
  /** By ID as text: a group that refers to it. */
  #found!: Map<string, { readonly id: StreamId; readonly group: StreamGroup }>

  constructor(readonly query: ReferenceQuery) {
    this.begin()
  }

  begin(): void {
    const { query } = this
    this.#found = new Map()
    this.#open = query.ids
    let slowest: StreamGroup | undefined
    let readByAll: StreamId = ID_MAX
    const groups = query.groups()
    for (let next = groups.next(); next.done !== true; next = groups.next()) {
      const reach = needsAllAfter(next.value)
      if (slowest !== undefined && compareIds(reach, readByAll) >= 0) continue
      slowest = next.value
      readByAll = reach
    }
    const group = slowest
    if (group !== undefined)
      this.#take(
        group,
        query.ids.filter(id => compareIds(id, readByAll) > 0),
      )
    this.#groups = query.groups()
    this.#group = undefined
  }

  get referenced(): ReadonlySet<string> {
    return new Set(this.#found.keys())
  }

  some(max: number): boolean {
    for (let left = max; left > 0;) {
      // Nothing more is asked about what one group refers to: of very many groups mostly the first ones answer.
      if (this.#open.length === 0) return false
      if (this.#group === undefined) {
        const next = this.#groups.next()
        if (next.done === true) return false
        this.#group = next.value
      }
      const group = this.#group
      const isSettled = group === this.query.except || needsNoneOf(group, this.#open)
      left -= isSettled ? 1 / SETTLED_PER_GROUP : 1
      if (isSettled) {
        this.#group = undefined
        continue
      }
      const pending = neededAmong(group, this.#open)
      this.#group = undefined
      if (pending.count === 0) continue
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
    return group !== this.query.except && group.pending(id) !== undefined
  }
}
