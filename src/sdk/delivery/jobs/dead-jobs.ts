// Lists, retries and deletes the dead jobs of a JobQueue. A dead letter outlasts its job's record, so the list comes
// from the dead-letter stream, which other queues may share. The server finds the letters of a job ID, and the client
// searches for them only if the server cannot.

import { isDeepStrictEqual } from 'node:util'
import type { Argument, Connection } from '../../client/connection.js'
import { pairsOf } from '../../client/replies.js'
import { isPassing, isRefusal } from '../errors.js'
import type { Call } from './call.js'
import { DATA_FIELD } from './job-fields.js'
import { readRecord } from './job-lookup.js'
import type { StoredJob } from './job-lookup.js'
import { decodeValue } from './job-values.js'
import { objectOf } from './job-views.js'
import type { QueueCalls } from './queue-calls.js'
import { actionOnId } from './queue-changes.js'
import type { Action } from './queue-changes.js'
import type { Send } from './queue-route.js'
import type { QueueLayout } from './queue-setup.js'

export interface DeadJob<Data = unknown> {
  readonly id: string
  readonly data: Data
  /** The handler's last error, or else the server's reason, such as `timeout`. */
  readonly error: string
  readonly endedAt: Date
}

interface Letter {
  readonly letterId: string
  readonly id: string
  readonly fields: ReadonlyMap<string, string>
}

/** Where the queue's letters are. */
interface LetterSource extends QueueLayout {
  readonly target: string | null | undefined
  /** The queue's key, with the client's `keyPrefix`. */
  readonly origin: string
  /** Some letters wait for room, or were discarded. */
  readonly hasJobsWithoutLetters: boolean
}

type Entry = [id: Buffer, words: Buffer[]]
type Read = <Reply>(send: Send<Reply>) => Promise<Reply>

/** A page is small, because each letter has its job's data. */
const PAGE_LETTERS = 32
/** An entry without a job ID is known by its own ID, and is not in the server's index. */
const ENTRY_ID = /^\d+-\d+$/
const NO_INDEX = /^(ERR unknown command|NOPERM|TRYAGAIN) /

export class DeadJobs<Data> {
  constructor(
    private readonly calls: QueueCalls,
    private readonly key: string,
  ) {}

  async *list(): AsyncGenerator<DeadJob<Data>> {
    const source = await this.calls.run({ kind: 'read', setsUp: true, run: call => this.#source(call) })
    const read: Read = send => this.calls.run({ kind: 'read', run: call => call.read(send) })
    const former = (await this.#formerTargets(read)).map(target =>
      ifReadable(this.#letters({ ...source, target }, read)),
    )
    const lists = [this.#letters(source, read), ...former]
    for await (const { letterId, id, fields } of newestFirst(lists)) {
      yield {
        id,
        data: decodeValue(fields.get(DATA_FIELD)) as Data,
        error: fields.get('dead.error') ?? fields.get('dead.reason')!,
        endedAt: new Date(parseInt(letterId)),
      }
    }
  }

  /** The earlier dead-letter streams that may still have letters of this queue. */
  async #formerTargets(read: Read): Promise<string[]> {
    const info = await read(node => node.textWithKey<unknown[] | null>('XJOBINFO', this.key)).catch(ignoreUnreadable)
    return objectOf<{ 'former-deadletters'?: string[] }>(info ?? [])['former-deadletters'] ?? []
  }

  /** Without a record of that ID, it takes the ID's newest dead letter. */
  retry(id: string): Promise<boolean> {
    let before: StoredJob | undefined
    let selection: [by: 'IDS' | 'LETTERS', count: 1, id: string] | undefined
    return this.#change(id, 'XJOBRETRY', [], async call => {
      const record = () => call.read(node => readRecord(node, this.key, id))
      const hasReturned = async () => !isDeepStrictEqual((await record()) ?? before, before)
      // The job may have died again since the lost request, and must not return twice.
      if (call.hasLostWrite && (await hasReturned())) return true
      if (!call.hasLostWrite) {
        before = await record()
        if (before !== undefined && before.state !== 'dead') return false
        // A letter's ID names one death, so a client that resends by itself cannot retry the next death too.
        const letterId = (await this.#search(call, id, before?.ended).next()).value
        if (letterId !== undefined) selection = ['LETTERS', 1, letterId]
        else if (before !== undefined) selection = ['IDS', 1, before.entry!]
        else return false
      }
      const count = await call.write(node => this.#redrive(node, [call.layout.group, ...selection!]))
      return count !== 0 || (call.hasLostWrite && hasReturned())
    })
  }

  /** A reused ID may have several letters. */
  delete(id: string): Promise<boolean> {
    let deleted = 0
    return this.#change(id, 'XJOBREMOVE', ['LETTERS'], async call => {
      for await (const letterId of this.#search(call, id)) {
        const args = [call.layout.group, 'LETTERS', 1, letterId]
        deleted += await call.write(node => node.textWithKey<number>('XDELLETTERS', this.key, args))
      }
      return deleted > 0 || call.hasLostWrite
    })
  }

  /** Another process may have reused the ID since its record was read. A 1.3.0 server cannot check that. */
  #redrive(node: Connection, args: Argument[]): Promise<unknown> {
    return node.textWithKey('XREDRIVE', this.key, args, 'NX').catch((error: Error) => {
      if (!error.message.startsWith('ERR syntax error')) throw error
      return node.textWithKey('XREDRIVE', this.key, args)
    })
  }

  /** Sends the command for that ID, or else runs `bySearch`. */
  #change(id: string, action: Action, options: string[], bySearch: (call: Call) => Promise<boolean>): Promise<boolean> {
    const token = this.calls.tokens.next()
    const send = actionOnId(this.key, token, action, [...options, 'IDS', 1, id])
    let searches = false
    const run = async (call: Call): Promise<boolean> => {
      if (!searches && !call.layout.isLegacy) {
        const lacksIndex = (error: Error) => (NO_INDEX.test(error.message) ? undefined : Promise.reject(error))
        const hasChanged = await call.write(node => send(node).catch(lacksIndex), token)
        if (hasChanged) return true
        if (hasChanged === false && !(ENTRY_ID.test(id) && (await this.#mayHaveOtherLetters(call)))) return false
        call.lostWriteMs = undefined
      }
      searches = true
      return bySearch(call)
    }
    return this.calls.run({ kind: 'write', subjects: [id], setsUp: true, run })
  }

  /** False if the dead-letter stream has one letter for each dead job, and so none of an entry without a job ID. */
  async #mayHaveOtherLetters(call: Call): Promise<boolean> {
    const { target, hasJobsWithoutLetters } = await this.#source(call)
    if (typeof target !== 'string') return false
    if (hasJobsWithoutLetters) return true
    const count = (node: Connection) =>
      Promise.all([
        node.textWithKey<unknown[]>('XJOBCOUNTS', this.key),
        node.sendAround('XLEN', [], Buffer.from(target)),
      ])
    return call.read(count).then(
      ([counts, letters]) => objectOf<{ dead: number }>(counts).dead !== letters,
      (error: Error) => NO_INDEX.test(error.message) || Promise.reject(error),
    )
  }

  /** The IDs of the job's letters. @param atMs limits the search to the letters of that millisecond */
  async *#search(call: Call, id: string, atMs?: number): AsyncGenerator<string, undefined> {
    if (atMs === undefined) call.beginSearch()
    for await (const letter of this.#letters(await this.#source(call), send => call.read(send), atMs)) {
      if (letter.id === id) yield letter.letterId
    }
  }

  #source(call: Call): Promise<LetterSource> {
    return call.read(async node => {
      // The error of XCFGGET would not tell that the queue has been deleted.
      await node.textWithKey('XJOBENDED', this.key, '$')
      const policy = new Map(pairsOf(await node.textWithKey<string[]>('XCFGGET', this.key, 'GROUP', call.layout.group)))
      const hasJobsWithoutLetters = Boolean(policy.get('discarded') || policy.get('dead-letters-waiting'))
      return {
        ...call.layout,
        target: policy.get('deadletter'),
        origin: node.keyPrefix + this.key,
        hasJobsWithoutLetters,
      }
    })
  }

  /** Newest first. Jobs that die meanwhile are left out, so a loop that retries them ends. */
  async *#letters(source: LetterSource, read: Read, atMs?: number): AsyncGenerator<Letter> {
    const { target, origin, group, fields: names } = source
    if (typeof target !== 'string') return
    const key = Buffer.from(target)
    const isOwn = new Map<string | undefined, boolean>([[origin, true]]).set(undefined, false)
    for (let start = String(atMs ?? '+'), hasMore = true; hasMore;) {
      const args = [start, atMs ?? '-', 'COUNT', PAGE_LETTERS]
      const page = await read(node => node.sendAround<Entry[]>('XREVRANGE', [], key, args))
      hasMore = page.length === PAGE_LETTERS
      for (const [entryId, words] of page) {
        // The first of two fields with one name is the server's.
        const fields = new Map(Array.from(pairsOf(words.map(String))).reverse())
        const letter = { letterId: entryId.toString(), id: fields.get(names.id) ?? fields.get('dead.id')!, fields }
        const stream = fields.get('dead.stream')
        start = `(${letter.letterId}`
        if (fields.get('dead.group') !== group) continue
        if (!isOwn.has(stream)) isOwn.set(stream, await read(node => this.#hasFormerName(node, letter)))
        if (isOwn.get(stream)) yield letter
      }
    }
  }

  /** Whether the letter is from before a RENAME: this queue has its job, and no queue has its stream's name. */
  async #hasFormerName(node: Connection, { id, fields }: Letter): Promise<boolean> {
    try {
      const record = await node.textWithKey<unknown[] | null>('XJOBDETAILS', this.key, id).then(
        reply => reply && objectOf<StoredJob>(reply),
        (error: Error) => (isRefusal(error) ? readRecord(node, this.key, id) : Promise.reject(error)),
      )
      if (record?.state !== 'dead' || record.entry !== fields.get('dead.id')) return false
      return (await node.textWithStoredKey('XJOBINFO', Buffer.from(fields.get('dead.stream')!))) === null
    } catch (error) {
      if (isPassing(error as Error)) throw error
      return false
    }
  }
}

function ignoreUnreadable(error: Error): undefined {
  if (!/^(NOPERM|WRONGTYPE) /.test(error.message)) throw error
  return undefined
}

/** A former dead-letter stream may have another use by now, or be closed to this user. */
async function* ifReadable(letters: AsyncGenerator<Letter>): AsyncGenerator<Letter> {
  try {
    yield* letters
  } catch (error) {
    ignoreUnreadable(error as Error)
  }
}

/** Merges lists that are each in that order. */
async function* newestFirst(lists: readonly AsyncGenerator<Letter>[]): AsyncGenerator<Letter> {
  const heads: (Letter | undefined)[] = []
  for (const list of lists) heads.push((await list.next()).value)
  for (;;) {
    const times = heads.map(head => (head === undefined ? -1 : parseInt(head.letterId)))
    const at = times.indexOf(Math.max(...times))
    const letter = heads[at]
    if (letter === undefined) return
    yield letter
    heads[at] = (await lists[at].next()).value
  }
}
