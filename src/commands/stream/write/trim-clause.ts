// The clause of XADD and XTRIM that says what goes: MAXLEN or MINID, '=' or '~', a threshold, LIMIT, and what becomes
// of references to it: KEEPREF, DELREF or ACKED. Its options may stand in any order and between others, so the clause
// takes them one by one.

import { ReplyError } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { hasChunks, mayBeCold, preloadDeletion, preloadTrimWithReferences } from '../../../types/stream/preload.js'
import { findTrimmable, trimUnreferenced, trimWithReferences } from '../../../types/stream/stream-api.js'
import type { NodeLimits, ReferencePolicy, SearchRange, StreamValue } from '../../../types/stream/stream-api.js'
import type { Trim, Trimmable } from '../../../types/stream/stream-api.js'
import { countWanted } from '../../../types/stream/trim/trim.js'
import type { Args } from '../../table/args.js'
import { COUNT_ALL, takeId } from '../arguments.js'
import { takePolicy } from './reference-policy.js'

/** Without LIMIT an approximate trim removes at most so many full nodes, for the sake of everybody else's latency. */
const LIMIT_DEFAULT_NODES = 100
const LIMIT_DEFAULT_UNBOUNDED_NODES = 10_000
const LIMIT_DEFAULT_MAX = 1_000_000
const LIMIT_ABSENT = -1

export class TrimClause {
  /** Earlier steps have removed so many entries, which count towards LIMIT. */
  removedEarlier = 0
  /** Where the next step goes on searching; undefined before the first one has ended. */
  searchFrom: StreamId | undefined = undefined
  #by: 'none' | 'maxlen' | 'minid' = 'none'
  #length = 0
  #id: StreamId = ID_MIN
  #approximate = false
  #limit = LIMIT_ABSENT
  #policy: ReferencePolicy | undefined

  /** KEEPREF unless another one was given. */
  get policy(): ReferencePolicy {
    return this.#policy ?? 'keep'
  }

  /** True when what a trim removes depends on a search, on the nodes of the stream or on the configuration. */
  get needsOutcome(): boolean {
    return this.#approximate || (this.#policy === 'acked' && this.#by !== 'none')
  }

  /** Takes the next argument and its value if it is an option of the clause. @throws ReplyError */
  take(a: Args): boolean {
    if (this.#policy === undefined && (this.#policy = takePolicy(a)) !== undefined) return true
    if (a.remaining < 2) return false
    if (a.take('MAXLEN')) {
      this.#takeStrategy(a)
      const length = a.integer()
      if (length < 0) throw new ReplyError(streamErrors.maxlenNegative)
      this.#length = Math.min(length, COUNT_ALL)
      this.#by = 'maxlen'
    } else if (a.take('MINID')) {
      this.#takeStrategy(a)
      this.#id = takeId(a)
      this.#by = 'minid'
    } else if (a.take('LIMIT')) {
      const limit = a.integer()
      if (limit < 0) throw new ReplyError(streamErrors.limitNegative)
      this.#limit = Math.min(limit, COUNT_ALL)
    } else {
      return false
    }
    return true
  }

  #takeStrategy(a: Args): void {
    if (this.#by !== 'none') throw new ReplyError(streamErrors.twoStrategies)
    if (a.remaining < 2) return
    if (a.take('~')) this.#approximate = true
    else a.take('=')
  }

  /** To be called when all options are taken. @throws ReplyError */
  check(strategyNeeded: boolean): void {
    if (this.#by === 'none') {
      if (this.#limit > 0) throw new ReplyError(streamErrors.limitWithoutStrategy)
      if (strategyNeeded) throw new ReplyError(streamErrors.trimWithoutStrategy)
    }
    if (this.#limit !== LIMIT_ABSENT && !this.#approximate) throw new ReplyError(streamErrors.limitWithoutTilde)
  }

  /**
   * At most so many entries go from the front, without a search, once `added` more are there. 0 unless that may be over
   * `enough`, which spares frequent trims the count.
   */
  countOver(stream: StreamValue, limits: NodeLimits, added: number, enough: number): number {
    if (this.#by === 'none' || stream.length <= enough || this.#sparesReferences(stream)) return 0
    if (this.#by === 'maxlen' && stream.length + added - this.#length <= enough) return 0
    const trim = this.trim(limits)
    return trim.limit > 0 && trim.limit <= enough ? 0 : countWanted(stream, trim, added)
  }

  /**
   * What has to be known before `added` entries are added to `stream`, for apply(); undefined when nothing has.
   * @throws PageMiss, CorruptionError
   */
  find(stream: StreamValue, limits: NodeLimits, added: number, range: SearchRange): Trimmable | undefined {
    if (!this.#sparesReferences(stream)) return undefined
    const found = findTrimmable({ stream, trim: this.trim(limits), added, ...range })
    // The search reads no chunk, but a hole rewrites one.
    if (hasChunks(stream)) preloadDeletion(stream, found.free, 'keep')
    return found
  }

  /** Reads what apply() will need after `added` more entries. @throws PageMiss, CorruptionError */
  prepare(stream: StreamValue, limits: NodeLimits, added: number): void {
    // An ACKED trim reads the front when it searches, and may stop long before its target.
    if (this.#by === 'none' || !mayBeCold(stream) || this.#sparesReferences(stream)) return
    if (this.policy === 'drop') preloadTrimWithReferences(stream, this.trim(limits), added)
    else if (added > 0) stream.prepareTrim(this.trim(limits), added)
  }

  /** Without groups nothing can refer to an entry. */
  #sparesReferences(stream: StreamValue): boolean {
    return this.#policy === 'acked' && this.#by !== 'none' && stream.groupCount > 0
  }

  /** Trims `stream` and returns how many entries went. @param found what find() gave */
  apply(stream: StreamValue, limits: NodeLimits, found?: Trimmable): number {
    if (this.#by === 'none') return 0
    const trim = this.trim(limits)
    if (found !== undefined) return trimUnreferenced(stream, found)
    return this.policy === 'keep' ? stream.trim(trim) : trimWithReferences(stream, trim)
  }

  trim(limits: NodeLimits): Trim {
    const approximate = this.#approximate
    const whole = !approximate ? 0 : this.#limit === LIMIT_ABSENT ? defaultLimit(limits) : this.#limit
    const limit = whole === 0 ? 0 : Math.max(whole - this.removedEarlier, 1)
    return this.#by === 'maxlen'
      ? { by: 'maxlen', length: this.#length, approximate, limit }
      : { by: 'minid', id: this.#id, approximate, limit }
  }
}

function defaultLimit(limits: NodeLimits): number {
  if (limits.entriesMax === 0) return LIMIT_DEFAULT_UNBOUNDED_NODES
  return Math.min(limits.entriesMax * LIMIT_DEFAULT_NODES, LIMIT_DEFAULT_MAX)
}
