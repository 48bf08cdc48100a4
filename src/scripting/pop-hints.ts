// Learns which keys a script derives from the next member of a list or a sorted set, and requests their records before
// the script runs. A job library pops an ID and then reads `job:<ID>`. By then the script has written and cannot be
// retried, so a cold record would block the main thread.
//
// A hint only causes reads, so a wrong hint changes no result.

import { unlessCorrupt } from '../base/errors.js'
import { keysOf } from '../commands/table/table.js'
import type { CommandEntry } from '../commands/table/table.js'
import type { Database } from '../keyspace/keyspace.js'
import type { Request } from '../resp/request.js'
import type { PageMiss } from '../storage/cache/page-misses.js'
import { Requests } from '../storage/cache/requests.js'
import { ListValue } from '../types/list/list-value.js'
import { requestPop } from '../types/pop-requests.js'
import type { Poppable } from '../types/pop-requests.js'
import { ZsetValue } from '../types/zset/zset-value.js'

const HINTS_MAX = 8
const KEYS_MAX = 32
const NAME_BYTES_MAX = 1024
/** A script that yields no new hint is watched ever more rarely, down to once in this many runs that block. */
const PAUSE_MAX = 1024
const WORD_CHARACTER = /[0-9A-Za-z]/

/** One end of a collection among the script's declared keys. */
interface End {
  readonly keyIndex: number
  readonly isLast: boolean
}

/** The derived key is the collection's name without its last words, then `prefix`, the member and `suffix`. */
interface Hint extends End {
  /** How many words to drop from the collection's name. Infinity if the derived key shares no prefix with that name. */
  readonly droppedWords: number
  readonly prefix: string
  readonly suffix: string
}

interface Candidate extends End {
  readonly key: string
  readonly member: string
}

interface ScriptHints {
  readonly hints: Hint[]
  /** `runsToSkip` more runs must block before a run is watched. `pause` is the value that the countdown began with. */
  runsToSkip: number
  pause: number
}

/** The declared keys of a run are `count` arguments of the request, from `at` on. */
export interface DeclaredKeys {
  readonly db: Database
  readonly request: Request
  readonly at: number
  readonly count: number
}

export class PopHints {
  /** Has an entry only for a script that has read from the store after a write. */
  readonly #scripts = new WeakMap<object, ScriptHints>()
  /** Set while a run is watched. */
  #lesson: { readonly script: ScriptHints; readonly candidates: readonly Candidate[] } | undefined

  get isWatching(): boolean {
    return this.#lesson !== undefined
  }

  /** Requests the hinted records. Call before a run that can still be suspended. @throws PageMiss, CorruptionError */
  request(code: object, keys: DeclaredKeys): PageMiss | undefined {
    const script = this.#scripts.get(code)
    if (script === undefined) return undefined
    for (const hint of script.hints) {
      const found = collectionAt(keys, hint.keyIndex)
      if (found === undefined) continue
      const prefix = withoutLastWords(found.key, hint.droppedWords) + hint.prefix
      const miss = requestPop(found.value, 1, hint.isLast, (member, requests) => {
        const name = Buffer.from(prefix + member + hint.suffix, 'latin1')
        const record = keys.db.generation.storedRecord(name, 0, name.length)
        if (record !== undefined) requests.add([record])
      })
      if (miss !== undefined) return miss
    }
    if (script.runsToSkip < 0) this.#lesson = { script, candidates: unlessCorrupt(() => candidatesOf(keys), []) }
    return undefined
  }

  /** Learns hints from a command's keys. Call before each command of a watched run. */
  observe(db: Database, command: CommandEntry, request: Request): void {
    const { script, candidates } = this.#lesson!
    for (const at of (keysOf(command.spec, request) ?? []).slice(0, KEYS_MAX)) {
      const length = request.lengths[at]
      if (db.generation.storedRecord(request.buffer, request.starts[at], length) === undefined) continue
      for (const candidate of candidates) {
        const hint = hintFor(request.text(at), candidate)
        if (hint === undefined || script.hints.some(known => isSame(known, hint))) continue
        if (script.hints.push(hint) > HINTS_MAX) script.hints.shift()
        script.pause = 0
      }
    }
  }

  /** Call after a run. @param hasBlocked whether the run read from the store when it could no longer be retried */
  ended(code: object, hasBlocked: boolean): void {
    const watched = this.#lesson?.script
    this.#lesson = undefined
    if (!hasBlocked) return
    if (watched !== undefined) watched.runsToSkip = watched.pause = Math.min(2 * watched.pause + 1, PAUSE_MAX)
    else if (this.#scripts.has(code)) this.#scripts.get(code)!.runsToSkip--
    else this.#scripts.set(code, { hints: [], runsToSkip: -1, pause: 0 })
  }
}

function collectionAt(keys: DeclaredKeys, index: number): { key: string; value: Poppable } | undefined {
  if (index >= keys.count || keys.request.lengths[keys.at + index] > NAME_BYTES_MAX) return undefined
  const key = keys.request.text(keys.at + index)
  const entry = keys.db.findEvenExpired(key)
  const value = entry?.type === 'list' || entry?.type === 'zset' ? entry.value : undefined
  return value instanceof ListValue || value instanceof ZsetValue ? { key, value } : undefined
}

/** The members at both ends of each declared collection. Skips a collection with one member, whose ends coincide. */
function candidatesOf(keys: DeclaredKeys): Candidate[] {
  const candidates: Candidate[] = []
  for (let keyIndex = 0; keyIndex < Math.min(keys.count, KEYS_MAX); keyIndex++) {
    const found = collectionAt(keys, keyIndex)
    if (found === undefined || found.value.count < 2) continue
    const { key, value } = found
    for (const rank of [0, value.count - 1]) {
      const add = (member: string): void => void candidates.push({ keyIndex, isLast: rank > 0, key, member })
      value.requestMembers(rank, rank + 1, new Requests(value.rows, true), add)
    }
  }
  return candidates
}

/** Undefined unless the member occurs in `name` as a whole word. */
function hintFor(name: string, { keyIndex, isLast, key, member }: Candidate): Hint | undefined {
  let at = member === '' ? -1 : name.lastIndexOf(member)
  while (at >= 0 && !(isBoundary(name, at) && isBoundary(name, at + member.length))) {
    at = at === 0 ? -1 : name.lastIndexOf(member, at - 1)
  }
  if (at < 0) return undefined
  // One script serves many queues, whose keys usually begin with the queue's name.
  const before = name.slice(0, at)
  let droppedWords = 0
  while (!before.startsWith(withoutLastWords(key, droppedWords))) droppedWords++
  const shared = withoutLastWords(key, droppedWords).length
  const [prefix, suffix] = [before.slice(shared), name.slice(at + member.length)]
  return { keyIndex, isLast, droppedWords: shared === 0 ? Infinity : droppedWords, prefix, suffix }
}

function isBoundary(name: string, at: number): boolean {
  return !WORD_CHARACTER.test(name.charAt(at - 1)) || !WORD_CHARACTER.test(name.charAt(at))
}

/** The result is empty, or ends with a delimiter, unless no word is dropped. */
function withoutLastWords(key: string, words: number): string {
  let end = words === Infinity ? 0 : key.length
  for (let left = words; left > 0 && end > 0; left--) {
    do end--
    while (end > 0 && WORD_CHARACTER.test(key[end - 1]))
  }
  return key.slice(0, end)
}

function isSame(one: Hint, other: Hint): boolean {
  return (Object.keys(one) as (keyof Hint)[]).every(field => one[field] === other[field])
}
