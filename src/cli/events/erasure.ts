// Finds what matches a filter in every place that can hold an entry of one stream, and deletes it if it may.

import { DECODED, idOf, scanPages } from 'millrace-client/internal'
import type { WireEntry } from 'millrace-client/internal'
import { HEADER, takeHeader } from '../../commands/queue/delivery/letter-header.js'
import type { LetterHeader } from '../../commands/queue/delivery/letter-header.js'
import type { Filter } from './filter.js'
import { jobsOf, removeJob } from './job-records.js'
import type { Job } from './job-records.js'
import { lettersOf } from './letter-streams.js'
import { matcherOf } from './local-filter.js'
import type { Matcher } from './local-filter.js'
import type { Selection } from './selection.js'
import { bytesOf, unlessGone } from './server.js'
import type { Server, StreamInfo } from './server.js'
import { positionAt, shareBefore } from './time-range.js'

export type Kind = 'entry' | 'dead-letter' | 'redriven' | 'scheduled' | 'job'

/** Gets the matches, once they are deleted if they may be. */
export type OnMatches = (kind: Kind, key: string, entries: readonly WireEntry[]) => Promise<void>

/** Several streams are searched at once. */
const PAGE_BYTES = 256 << 10
const SCHEDULED_PER_PAGE = 1000

export class Erasure {
  /** The present names of selected streams, by the former ones that their letters may have. */
  readonly #renamed = new Map<string, string>()
  readonly #matches: Matcher
  readonly #hasTexts: Matcher

  /** @param deletes false only lists @throws UsageError */
  constructor(
    private readonly server: Server,
    private readonly filter: Filter,
    private readonly deletes: boolean,
    private readonly onMatches: OnMatches,
  ) {
    this.#matches = matcherOf(filter.words)
    this.#hasTexts = matcherOf(filter.textWords)
  }

  /** Call before any entry is deleted, since a record may match only by the fields of its entry. */
  async jobs(key: string): Promise<void> {
    let hasMissed = false
    for await (const jobs of jobsOf(this.server, key)) {
      let found = jobs.filter(({ entry }) => this.#matches(entry[1]))
      if (this.deletes) {
        const removed = await Promise.all(found.map(job => this.#deleteJob(key, job)))
        hasMissed ||= removed.includes(false)
        found = found.filter((_, i) => removed[i])
      }
      await this.onMatches(
        'job',
        key,
        found.map(job => job.entry),
      )
    }
    if (hasMissed) await this.jobs(key)
  }

  /** The removal leaves the entry pending where a worker has it. */
  async #deleteJob(key: string, job: Job): Promise<boolean> {
    const { entryId: id } = job
    if (!(await removeJob(this.server, key, job))) return false
    if (id !== undefined && (await this.#fieldsOf(key, id)) === undefined) await this.#delete(key, [id.toString()])
    return true
  }

  async #fieldsOf(key: string, id: Buffer): Promise<Buffer[] | undefined> {
    return (await this.server.send<WireEntry[]>('XRANGE', key, id, id)).at(0)?.[1]
  }

  /** After XDEL, a group would keep the order key and the tenant of an entry until its consumer answers. */
  async #delete(key: string, ids: string[]): Promise<void> {
    await this.server.send('XDELEX', key, 'DELREF', 'IDS', ids.length, ids)
  }

  /** Call for each group of a selected stream, before any letter is searched. */
  async learnFormerNames(key: string, group: Buffer): Promise<void> {
    for (const former of (await lettersOf(this.server, key, group)).formerKeys) this.#renamed.set(former, key)
  }

  /** A repeating schedule ends. It gets a new token with each run, so a removal that misses begins another pass. */
  async scheduled(key: string): Promise<void> {
    let hasMissed = false
    for (let after: string[] = []; ;) {
      type Item = [token: Buffer, dueMs: number, fields: Buffer[]]
      const items = await this.server.send<Item[]>('XSCHEDULED', key, after, 'COUNT', SCHEDULED_PER_PAGE)
      if (items.length === 0) break
      after = ['AFTER', items.at(-1)![0].toString()]
      let found = items.filter(item => this.#matches(item[2])).map(([token, , fields]): WireEntry => [token, fields])
      if (this.deletes) {
        const removed = await Promise.all(found.map(([token]) => this.server.send<number>('XUNSCHEDULE', key, token)))
        hasMissed ||= removed.includes(0)
        found = found.filter((_, i) => removed[i] === 1)
      }
      await this.onMatches('scheduled', key, found)
    }
    if (hasMissed) await this.scheduled(key)
  }

  /** The group's copies of redriven entries. A copy that equals its entry is left to go with that. */
  async redriven(key: string, group: Buffer): Promise<void> {
    const { server } = this
    for (let after: string[] = []; ;) {
      const copies = await unlessGone(server.send<WireEntry[]>('XCOPIES', key, group, 'REDRIVEN', after))
      if (copies === undefined || copies.length === 0) return
      after = ['AFTER', copies.at(-1)![0].toString()]
      const found = copies.filter(([, fields]) => this.#matches(fields))
      if (this.deletes) await Promise.all(found.map(copy => this.#deleteCopy(key, group, copy)))
      await this.onMatches('redriven', key, found)
    }
  }

  /** A stream that was recreated may have another entry under the copy's ID, which XDEL would take in its place. */
  async #deleteCopy(key: string, group: Buffer, [id, fields]: WireEntry): Promise<void> {
    const entry = await this.#fieldsOf(key, id)
    if (entry === undefined) await this.#delete(key, [id.toString()])
    else if (entry.length !== fields.length || entry.some((word, i) => !word.equals(fields[i]))) {
      await this.server.send('XACK', key, group, id)
    }
  }

  /** The entries of a selected stream, which may be letters of any other. */
  async entries(key: string, info: StreamInfo, onShare: (share: number) => void): Promise<void> {
    await this.#search(key, info, onShare, () => true)
  }

  /** The letters of selected streams in a stream that others may share. */
  async letters(key: string, info: StreamInfo, selection: Selection): Promise<void> {
    const isWanted = (header: LetterHeader | undefined): boolean => {
      const source = header?.stream.toString('latin1')
      return source !== undefined && (selection.has(source) || this.#renamed.has(source))
    }
    await this.#search(key, info, () => undefined, isWanted)
  }

  async #search(
    key: string,
    { first, head }: StreamInfo,
    onShare: (share: number) => void,
    isWanted: (header: LetterHeader | undefined) => boolean,
  ): Promise<void> {
    if (first === undefined) return
    const query = { start: '-', end: idOf(head), conditions: this.filter.words, pageBytes: PAGE_BYTES }
    for await (const { entries, next } of scanPages(this.server.connection, bytesOf(key), query, DECODED)) {
      const [plain, letters]: WireEntry[][] = [[], []]
      for (const entry of entries) {
        const header = takeHeader(entry[1].values())
        if (!isWanted(header)) continue
        if (header === undefined) plain.push(entry)
        // The text "17" must not select a letter for the digits of its `dead.id`.
        else if (this.#hasTexts(entry[1].slice(2 * HEADER.length))) letters.push(entry)
      }
      if (this.deletes && plain.length + letters.length > 0) {
        await this.#deleteLetters(key, letters)
        await this.#delete(key, idsOf([...plain, ...letters]))
      }
      await this.onMatches('entry', key, plain)
      await this.onMatches('dead-letter', key, letters)
      if (next !== undefined) onShare(shareBefore(positionAt(next), { from: first, to: head }))
    }
  }

  /** Unlike XDEL, this lowers the groups' counts of waiting letters. It reaches only a group's present stream. */
  async #deleteLetters(key: string, letters: readonly WireEntry[]): Promise<void> {
    const headerOf = (letter: WireEntry): LetterHeader => takeHeader(letter[1].values())!
    const byGroup = Map.groupBy(letters, letter => {
      const { stream, group } = headerOf(letter)
      return `${stream.toString('hex')} ${group.toString('hex')}`
    })
    const deleteOfGroup = async (own: WireEntry[]): Promise<void> => {
      const { stream, group } = headerOf(own[0])
      const name = stream.toString('latin1')
      const source = this.#renamed.get(name) ?? name
      try {
        if ((await lettersOf(this.server, source, group)).target !== key) return
        await unlessGone(this.server.send('XDELLETTERS', source, group, 'LETTERS', own.length, idsOf(own)))
      } catch (error) {
        // A user may erase in a dead-letter stream without a right to the sources of its letters.
        if (!(error as Error).message.startsWith('NOPERM')) throw error
      }
    }
    await Promise.all(byGroup.values().map(deleteOfGroup))
  }
}

function idsOf(entries: readonly WireEntry[]): string[] {
  return entries.map(([id]) => id.toString())
}
