// `millrace load-stream`: a dumped stream into a running server, Millrace or Redis 7, by ordinary commands. The file is
// verified first; the stream grows under a name of its own and takes the key when it is whole, so that nobody sees a
// part of it. Consumers' times, which only RESTORE can set, are kept only with a base that has the groups.

import type { ChainableCommander, Redis } from 'ioredis'
import RedisParser from 'redis-parser'
import { systemClock } from 'millrace-shared/clock'
import { hashSlot } from 'millrace-shared/hash-slot'
import { deadLetterKey } from '../../base/dead-letter-key.js'
import { CorruptionError, UsageError } from '../../base/errors.js'
import { randomBelow } from '../../base/random.js'
import { compareIds, formatId, ID_MAX, parseId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { timeText } from '../../base/time-text.js'
import { CONNECTION_OPTIONS, connectTool, serverTarget, splitUrl } from './tool-connection.js'
import type { ByteReader } from '../../storage/pages/byte-reader.js'
import { quoted } from '../../integrity/finding-text.js'
import { excessOf, totalNotes, unheldGroupsOf } from './exceeded-limits.js'
import type { Excess } from './exceeded-limits.js'
import { LiftedLimits } from './lifted-limits.js'
import { deadLetterAt, readPolicySection } from './policy-sections.js'
import { readStreamFile, SECTION } from './stream-file.js'
import { tool } from './tool-arguments.js'
import { isUnknownCommand } from './verify-pair.js'
import type { Reply } from './verify-pair.js'

const COMMANDS_PER_BATCH = 1000
const IDS_PER_CLAIM = 1000
const COUNT_MAX = String(2n ** 63n - 1n)
const GROUP_CONTENTS: ReadonlySet<string> = new Set([SECTION.deleted, SECTION.consumer, SECTION.pending])

type Argument = string | number | Buffer

/** A payload for RESTORE: the stream without its entries and counters. */
export interface StreamBase {
  readonly payload: Buffer
  /** With their consumers and pending entries. */
  readonly hasGroups: boolean
}

interface Heading extends BasicHeading {
  /** The value of the stream's option COMPRESSION. */
  readonly compression?: Buffer | undefined
  /** The number of IDs that were known, and a payload for RESTORE with nothing but them and their limits. */
  readonly idempotence?: { readonly ids: number; readonly payload: Buffer }
}

export const loadStreamTool = tool('load-stream', {
  summary: 'Brings a dumped stream into a running server.',
  '<file>': 'what dump-stream wrote',
  '[url]': 'the same as --url',
  '--key <name>': 'another name for the stream',
  '--replace': 'takes the place of the key if there is one',
  '--no-policies': 'leaves out policies, scheduled entries, and in Redis idempotent IDs',
  '--keep-limits': 'lets its own and inherited retention limits trim it at once',
  '--no-expiry': 'leaves out the time at which the key expires',
  ...CONNECTION_OPTIONS,
}).action(async (args, options, output) => {
  const { url, rest } = splitUrl(args, options.url)
  if (rest.length !== 1) throw new UsageError('load-stream takes one file and at most one redis:// or rediss:// URL.')
  const [file] = rest
  const target = serverTarget({ ...options, url })
  const heading = { ...verified(file), ...(!options.expiry && { expireAtMs: 0 }) }
  if (heading.expireAtMs > 0 && heading.expireAtMs <= systemClock.nowMs()) {
    throw new UsageError(`The stream expired at ${timeText(heading.expireAtMs)}; --no-expiry loads it all the same.`)
  }
  const key = options.key === undefined ? Buffer.from(heading.key, 'latin1') : Buffer.from(options.key)
  using client = await connectTool({ ...target, db: target.db ?? heading.database }, 'The stream was not loaded')
  const load = new StreamLoad(client, file, heading, key)
  const limits = options.keepLimits === true ? undefined : new LiftedLimits()
  const words = await load.run(options.replace === true, options.policies, limits, 'if needed').catch(notLoaded)
  const { excess, totalNote } = load
  if (totalNote !== '') output.err(totalNote)
  if (excess?.isTrimmed === true) output.err(limits!.note(key.latin1Slice()))
  else if (excess !== undefined && excess.limits.length > 0) {
    const exceeded = excess.limits.join(' and ')
    output.err(`note: It exceeds its retention limit ${exceeded}, so entries go once no group needs them.\n`)
  }
  output.out(`${quoted(key.latin1Slice())}: ${words}\n`)
})

export function notLoaded(error: Error): never {
  if (error instanceof UsageError || error instanceof CorruptionError) throw error
  throw new UsageError(`The stream was not loaded: ${error.message}.`)
}

/** Reads the whole file once; its heading. @throws UsageError, CorruptionError unless it is whole and counts right */
export function verified(path: string): Heading {
  let heading: Heading | undefined
  const counted = { entries: 0, groups: 0, pending: 0 }
  for (const { kind, body } of readStreamFile(path)) {
    if (heading === undefined && kind !== SECTION.stream) throw disordered(path)
    if (kind === SECTION.stream) heading = readHeading(body)
    else if (kind === SECTION.idempotence)
      heading = { ...heading!, idempotence: { ids: body.varint(), payload: body.sized() } }
    else if (kind === SECTION.entries) counted.entries += body.varint()
    else if (kind === SECTION.group) counted.groups++
    else if (kind === SECTION.pending) counted.pending += body.varint()
    else if (kind === SECTION.streamOptions)
      heading = { ...heading!, compression: heading!.compression ?? codecIn(body) }
    else if (kind === SECTION.end) {
      const told = [body.sizedText(), body.sizedText(), body.sizedText()].map(Number)
      const right = [counted.entries, counted.groups, counted.pending].every((count, i) => count === told[i])
      if (!right || counted.entries !== heading?.length || counted.groups !== heading.groups) throw disordered(path)
    }
  }
  if (heading === undefined) throw disordered(path)
  return heading
}

function codecIn(options: ByteReader): Buffer | undefined {
  const words = readPolicySection(options).flat()
  return words.find((_, i) => String(words[i - 1]) === 'compression')
}

function disordered(path: string): CorruptionError {
  return new CorruptionError(`The file ${path} contradicts itself: its sections are not those that it counts.`)
}

interface BasicHeading {
  readonly key: string
  readonly database: number
  readonly expireAtMs: number
  readonly lastId: string
  readonly maxDeletedId: string
  readonly entriesAdded: string
  readonly length: number
  readonly groups: number
}

/** The key is latin1. */
function readHeading(body: ByteReader): BasicHeading {
  const text = (): string => body.sizedText()
  return {
    key: text(),
    database: Number(text()),
    expireAtMs: Number(text()),
    lastId: text(),
    maxDeletedId: text(),
    entriesAdded: text(),
    length: Number(text()),
    groups: Number(text()),
  }
}

/**
 * In the key's hash slot, since a cluster renames only within one. And outside all prefixes, whose workers would read
 * the stream before it is whole.
 */
function temporaryName(key: string, prefixes: readonly string[]): string {
  const isOutside = (start: string): boolean => !prefixes.some(one => one.startsWith(start) || start.startsWith(one))
  const start = [`${key}:loading:`, `loading:${key}:`, `~loading:${key}:`].find(isOutside)
  if (start === undefined) throw new UsageError('No temporary key lies outside the prefixes of XPREFIXLIST.')
  const slot = hashSlot(key)
  for (;;) {
    const name = start + String(randomBelow(2 ** 40))
    if (hashSlot(name) === slot) return name
  }
}

/** None on a server that has no such command, or does not allow it. */
async function prefixesOf(client: Redis): Promise<string[]> {
  const list = (await client.callBuffer('XPREFIXLIST').catch(() => [])) as [name: Buffer, prefix: Buffer][]
  return list.map(([, prefix]) => prefix.latin1Slice())
}

export class StreamLoad {
  /** Set by a run that lifts limits only if needed. */
  excess: Excess | undefined
  /** Set by a run: the lines to print about MAXTOTALBYTES. */
  totalNote = ''
  readonly #client: Redis
  readonly #file: string
  readonly #heading: Heading
  readonly #target: Buffer
  /** Chosen by run(). */
  #key!: Buffer
  readonly #base: StreamBase | undefined
  #batch: ChainableCommander
  #queued = 0
  /** IDs that are pending and no entries: added as such for a while, ascending. */
  #deleted: string[] = []
  #nextDeleted = 0
  /** How many of them precede the first entry. */
  #leadingDeleted: number | undefined
  #group = ''
  #consumers: string[] = []
  /** For each group, the arguments of XGROUP SETID after the key. */
  readonly #progress: Argument[][] = []
  #pending = 0
  #entryBytes = 0
  #hasPolicies = false
  #isCluster: boolean | undefined
  #limits: LiftedLimits | undefined

  constructor(client: Redis, file: string, heading: Heading, key: Buffer, base?: StreamBase) {
    this.#client = client
    this.#base = base
    this.#file = file
    this.#heading = heading
    this.#target = key
    this.#batch = client.pipeline()
  }

  /** Returns what was loaded, in words. */
  async run(replace: boolean, policies: boolean, limits?: LiftedLimits, lifts?: 'if needed'): Promise<string> {
    const target = this.#target
    if (!replace && (await this.#client.exists(target)) > 0) {
      throw new UsageError(`The server has the key ${quoted(target.latin1Slice())} already; --replace takes its place.`)
    }
    const prefixes = await prefixesOf(this.#client)
    this.totalNote = await totalNotes(this.#client, target.latin1Slice(), prefixes)
    this.#key = latin1(temporaryName(target.latin1Slice(), prefixes))
    const { expireAtMs, length, groups, idempotence, compression } = this.#heading
    const isRedis = await this.#client.call('XCFGGET', this.#key).then(() => false, isUnknownCommand)
    this.#limits = isRedis ? undefined : limits
    try {
      if (isRedis && policies && (idempotence?.ids ?? 0) > 0) throw cannotHold('idempotent IDs')
      this.#create(this.#base?.payload ?? (isRedis ? undefined : idempotence?.payload))
      // The other options follow the entries, but this one decides how they are stored.
      if (policies && !isRedis && compression !== undefined)
        this.#send('XCFGSET', this.#key, 'COMPRESSION', compression)
      await this.#fill()
      if (isRedis && policies && this.#hasPolicies) throw cannotHold('policies or scheduled entries')
      if (this.#limits !== undefined && lifts === 'if needed') {
        this.excess = await this.#findExcess(policies && this.#hasPolicies, prefixes)
        if (!this.excess.isTrimmed) this.#limits = undefined
      }
      if (policies && this.#hasPolicies) await this.#loadPolicies()
      const unlimited = this.#limits?.options
      if (unlimited !== undefined) this.#send('XCFGSET', this.#key, ...unlimited)
      this.#send(replace ? 'RENAME' : 'RENAMENX', this.#key, target)
      const renamed = await this.#flush()
      if (renamed === 0)
        throw new UsageError(`The key ${quoted(target.latin1Slice())} was made by somebody else meanwhile.`)
      if (expireAtMs > 0) await this.#client.call('PEXPIREAT', target, expireAtMs)
      await this.#limits?.settle(this.#client, target)
      return `${length} entries, ${groups} groups, ${this.#pending} pending`
    } catch (error) {
      await this.#client.unlink(this.#key).catch(() => undefined)
      throw error
    }
  }

  async #findExcess(hasOwnOptions: boolean, prefixes: readonly string[]): Promise<Excess> {
    let options: Reply[] = []
    const unheld = new Set<string>()
    for (const { kind, body } of hasOwnOptions ? readStreamFile(this.#file) : []) {
      for (const [, name, ...words] of kind === SECTION.groupOptions ? readPolicySection(body) : []) {
        if (words.some((word, i) => `${word} ${words[i + 1]}` === 'HOLD no')) unheld.add(String(name))
      }
      if (kind !== SECTION.streamOptions) continue
      for (const args of readPolicySection(body)) for (const arg of args) options.push(String(arg))
    }
    for (const prefix of prefixes.filter(one => this.#target.latin1Slice().startsWith(one))) {
      options = options.concat((await this.#client.call('XPREFIXGET', latin1(prefix))) as Reply[])
      for (const name of await unheldGroupsOf(this.#client, latin1(prefix))) unheld.add(name)
    }
    return options.length === 0
      ? { limits: [], isTrimmed: false }
      : excessOf(this.#client, this.#key, options, this.#entryBytes, unheld)
  }

  async #fill(): Promise<void> {
    let afterEntries = false
    for (const { kind, body } of readStreamFile(this.#file)) {
      if (this.#base?.hasGroups === true && GROUP_CONTENTS.has(kind)) continue
      if (kind === SECTION.deleted) this.#readDeleted(body)
      else if (kind === SECTION.entries) this.#entries(body)
      else if (kind === SECTION.group || kind === SECTION.end) {
        if (!afterEntries) this.#deletedBefore(undefined)
        afterEntries = true
        if (kind === SECTION.group) this.#createGroup(body)
      } else if (kind === SECTION.consumer) this.#createConsumer(body)
      else if (kind === SECTION.pending) this.#claim(body)
      else if (kind !== SECTION.stream && kind !== SECTION.idempotence) this.#hasPolicies = true
      if (this.#queued >= COMMANDS_PER_BATCH) await this.#flush()
    }
    this.#setCounters()
    // Now that the stream knows how many were added: what a group says to have read is bounded by it.
    for (const progress of this.#progress) this.#send('XGROUP', 'SETID', this.#key, ...progress)
    await this.#flush()
  }

  #create(payload: Buffer | undefined): void {
    if (payload !== undefined) return this.#send('RESTORE', this.#key, 0, payload)
    // A stream may be empty: only a group makes such a one.
    this.#send('XGROUP', 'CREATE', this.#key, 'nobody', '0', 'MKSTREAM')
    this.#send('XGROUP', 'DESTROY', this.#key, 'nobody')
  }

  #setCounters(): void {
    const { lastId, entriesAdded, maxDeletedId, length } = this.#heading
    const inner = this.#deleted.slice(this.#leadingDeleted ?? this.#deleted.length)
    // Unlike XDEL, a trim can leave the greatest deleted ID at 0-0, to which no command can set it back.
    this.#send('XTRIM', this.#key, 'MAXLEN', length + inner.length)
    for (const id of inner) this.#send('XDEL', this.#key, id)
    // No server accepts a last ID below the greatest deleted one, be it the given or the present one.
    let deletedId = compareIds(idOf(latin1(maxDeletedId)), idOf(latin1(lastId))) > 0 ? lastId : maxDeletedId
    if (deletedId === '0-0' && inner.length > 0) deletedId = '0-1'
    this.#send('XSETID', this.#key, formatId(ID_MAX), 'MAXDELETEDID', deletedId)
    this.#send('XSETID', this.#key, lastId, 'ENTRIESADDED', settable(entriesAdded))
  }

  /** Leaves the groups' options in a transaction for the rename to join, so no dead letter has the temporary name. */
  async #loadPolicies(): Promise<void> {
    const transaction = this.#client.multi()
    for (const { kind, body } of readStreamFile(this.#file)) {
      if (kind !== SECTION.policyState && kind !== SECTION.streamOptions && kind !== SECTION.groupOptions) continue
      for (const args of readPolicySection(body)) {
        if (kind === SECTION.groupOptions) transaction.call('XCFGSET', [this.#key, ...(await this.#inSlot(args))])
        else if (kind === SECTION.policyState) this.#sendList('XCFGRESTORE', [this.#key, ...args])
        else this.#sendList('XCFGSET', [this.#key, ...(this.#limits?.without(args) ?? args)])
      }
      await this.#flush()
    }
    this.#batch = transaction
  }

  /** A cluster writes dead letters in the stream's slot, so a target elsewhere names a family, as a prefix's does. */
  async #inSlot(args: Buffer[]): Promise<Buffer[]> {
    const at = deadLetterAt(args)
    if (at === undefined) return args
    const [target, key] = [args[at].latin1Slice(), this.#target.latin1Slice()]
    if (hashSlot(target) === hashSlot(key)) return args
    this.#isCluster ??= (await this.#client.info('cluster').catch(() => '')).includes('cluster_enabled:1')
    if (!this.#isCluster) return args
    const member = deadLetterKey(target, key)
    if (hashSlot(member) === hashSlot(key)) return args.with(at, latin1(member))
    throw new UsageError(
      `The group ${quoted(args[1].latin1Slice())} writes dead letters to ${quoted(target)}, which is not in the slot ` +
        `of ${quoted(key)}. Choose a name with the same hash tag, or add --no-policies.`,
    )
  }

  #readDeleted(body: ByteReader): void {
    for (let rest = body.varint(); rest > 0; rest--) this.#deleted.push(body.sizedText())
  }

  #entries(body: ByteReader): void {
    body.varint()
    const bytes = body.sized()
    this.#entryBytes += bytes.length
    for (const [id, fields] of entriesIn(bytes)) {
      this.#deletedBefore(idOf(id))
      this.#leadingDeleted ??= this.#nextDeleted
      this.#sendList('XADD', [this.#key, id, ...fields])
    }
  }

  /** Adds the deleted IDs below `id`, all that are left when it is undefined. */
  #deletedBefore(id: StreamId | undefined): void {
    for (; this.#nextDeleted < this.#deleted.length; this.#nextDeleted++) {
      const next = this.#deleted[this.#nextDeleted]
      if (id !== undefined && compareIds(idOf(Buffer.from(next)), id) > 0) return
      this.#send('XADD', this.#key, next, '', '')
    }
  }

  #createGroup(body: ByteReader): void {
    const [name, lastDelivered, entriesRead] = [body.sizedText(), body.sizedText(), body.sizedText()]
    this.#group = name
    this.#consumers = []
    if (this.#base?.hasGroups !== true) this.#send('XGROUP', 'CREATE', this.#key, latin1(name), lastDelivered)
    const counter = entriesRead === '' ? [] : ['ENTRIESREAD', settable(entriesRead)]
    this.#progress.push([latin1(name), lastDelivered, ...counter])
  }

  #createConsumer(body: ByteReader): void {
    const name = body.sizedText()
    this.#consumers.push(name)
    this.#send('XGROUP', 'CREATECONSUMER', this.#key, latin1(this.#group), latin1(name))
  }

  #claim(body: ByteReader): void {
    let ids: string[] = []
    let alike = ''
    const claim = (): void => {
      if (ids.length === 0) return
      const [consumer, delivered, deliveries] = alike.split(' ')
      const owner = Number(consumer)
      if (owner === this.#consumers.length) {
        // What XNACK released belongs to nobody.
        const released = ['FAIL', 'IDS', ids.length, ...ids, 'RETRYCOUNT', deliveries, 'FORCE']
        this.#send('XNACK', this.#key, latin1(this.#group), ...released)
      } else {
        const rest = ['TIME', delivered, 'RETRYCOUNT', deliveries, 'FORCE', 'JUSTID']
        this.#send('XCLAIM', this.#key, latin1(this.#group), latin1(this.#consumers[owner]), 0, ...ids, ...rest)
      }
      this.#pending += ids.length
      ids = []
    }
    for (let rest = body.varint(); rest > 0; rest--) {
      const [id, delivered, deliveries] = [body.sizedText(), body.sizedText(), body.sizedText()]
      const now = `${body.varint()} ${delivered} ${deliveries}`
      if (now !== alike || ids.length === IDS_PER_CLAIM) claim()
      alike = now
      ids.push(id)
    }
    claim()
  }

  #send(name: string, ...args: Argument[]): void {
    this.#sendList(name, args)
  }

  #sendList(name: string, args: Argument[]): void {
    this.#batch.call(name, args)
    this.#queued++
  }

  /** Returns the last reply. */
  async #flush(): Promise<unknown> {
    const batch = this.#batch
    this.#batch = this.#client.pipeline()
    this.#queued = 0
    // EXECABORT does not say which command was refused, or why.
    const cause = (error: Error & { previousErrors?: Error[] }): Promise<never> =>
      Promise.reject(error.previousErrors?.[0] ?? error)
    const replies = (await batch.exec().catch(cause)) ?? []
    for (const [error] of replies) if (error !== null) throw error
    return replies.at(-1)?.[1]
  }
}

function cannotHold(what: string): UsageError {
  return new UsageError(`The server cannot hold the stream's ${what}; --no-policies loads the rest.`)
}

/** Commands refuse a counter that has wrapped around. */
function settable(count: string): string {
  return count.startsWith('-') ? COUNT_MAX : count
}

function latin1(text: string): Buffer {
  return Buffer.from(text, 'latin1')
}

function idOf(text: Buffer): StreamId {
  const id = parseId(text, 0, text.length)
  if (id === undefined) throw new CorruptionError(`The stream file holds the ID ${quoted(text.latin1Slice())}.`)
  return id
}

/** Entries as a reader receives them: ID, then fields and values. */
function entriesIn(bytes: Buffer): [id: Buffer, fields: Buffer[]][] {
  const entries: [Buffer, Buffer[]][] = []
  const parser = new RedisParser({
    returnReply: (reply: [Buffer, Buffer[]]) => void entries.push(reply),
    returnError: (error: Error) => {
      throw new CorruptionError(`The stream file holds entries that are none: ${error.message}.`)
    },
    returnBuffers: true,
  })
  parser.execute(bytes)
  return entries
}
