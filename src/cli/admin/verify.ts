// `millrace verify`: compares the data of two running servers or clusters, using read commands only.

import { setTimeout as sleep } from 'node:timers/promises'
import { UsageError } from '../../base/errors.js'
import type { ToolOutput } from '../../base/tool.js'
import { serverTarget, TLS_OPTIONS } from './tool-connection.js'
import { quoted } from '../../integrity/finding-text.js'
import { withoutServerAlias } from '../../rdb/portable-library.js'
import { Endpoint } from './endpoint.js'
import { Progress } from './progress.js'
import { tool } from './tool-arguments.js'
import { fieldsOf, isUnknownCommand, ServerPair } from './verify-pair.js'
import type { Finding, Reply, Tolerance } from './verify-pair.js'
import { comparePrefixes, lossOf } from './verify-policies.js'
import { compareKey } from './verify-values.js'

const KEYS_AT_ONCE = 64
const LISTED_MAX = 100
const PARTS_NAMED_MAX = 8
const RETRY_MS = 200
/** Of those without keys, so many are searched for prefix definitions. */
const EMPTY_DATABASES_MAX = 1024

export interface VerifyOptions extends Tolerance {
  readonly strict?: boolean
  readonly retries: string
  readonly json?: boolean
  readonly secondMayHaveMore?: boolean
}

export const verifyTool = tool('verify', {
  summary: 'Compares the data of two servers; exits with 2 if it differs.',
  '<url>': 'redis[s]://[[user]:password@]host[:port][/db]; all databases unless one is named',
  '<other-url>': '',
  '--cluster': 'a node of a cluster stands for all its shards',
  '--strict': "also fail on stream state that Redis' replication does not keep",
  '--ignore-delivery-counts': 'Redis does not replicate rereads of pending entries',
  '--allow-loss': 'ignore policies, schedules, job records and idempotent IDs',
  '--retries <n>': { help: 'how often to recheck a key that differs', default: '3' },
  '--json': 'the report as JSON',
  ...TLS_OPTIONS,
}).action(async (urls, options, output) => {
  if (!/^\d+$/.test(options.retries)) throw new UsageError('verify: --retries must be a whole number.')
  const targets = urls.map(url => serverTarget(/^rediss:/i.test(url) ? { ...options, url } : { url }))
  using first = await Endpoint.connect(targets[0], options.cluster === true)
  using second = await Endpoint.connect(targets[1], options.cluster === true)
  const verification = new Verification(new ServerPair([first, second]), options, output)
  return await verification.run(targets[0].db ?? targets[1].db, targets[1].db ?? targets[0].db)
})

export class Verification {
  keys = 0
  readonly counts = { differences: 0, notes: 0 }
  readonly listed: string[] = []
  /** A line for each key that could not be compared in full. */
  readonly changing: string[] = []

  constructor(
    readonly pair: ServerPair,
    readonly options: VerifyOptions,
    readonly output: ToolOutput,
  ) {}

  /** Compares two databases, or without them everything. Prints the report and resolves with the exit status. */
  async run(first?: number, second = first): Promise<number> {
    await this.pair.detectReplication()
    const sizes = await Promise.all([this.#sizes(0), this.#sizes(1)])
    if (first !== undefined) await this.#compareDatabase(first, second ?? first, sizes[0].get(first))
    else {
      const used = new Set([...sizes[0].keys(), ...sizes[1].keys()])
      for (const db of used) await this.#compareDatabase(db, db, sizes[0].get(db))
      for (let db = 0; db < EMPTY_DATABASES_MAX && (await this.#maySelect(db)); db++) {
        if (!used.has(db)) await this.#comparePrefixes(db)
      }
      await this.#compareLibraries()
    }
    const { keys, counts, listed, changing, output } = this
    const notes = counts.notes > 0 ? `, ${counts.notes} notes` : ''
    const partial = changing.length > 0 ? `, ${changing.length} keys not compared in full` : ''
    if (this.options.json === true)
      output.out(`${JSON.stringify({ equal: counts.differences === 0, keys, ...counts, listed, changing })}\n`)
    else output.out(`Compared ${keys} keys: ${counts.differences || 'no'} differences${notes}${partial}\n`)
    return counts.differences === 0 ? 0 : 2
  }

  /** Keys by database. */
  async #sizes(side: number): Promise<Map<number, number>> {
    const sizes = new Map<number, number>()
    const infos = await this.pair.everywhere<string>(side, ['INFO', 'keyspace'])
    for (const [, db, keys] of infos.join('\n').matchAll(/^db(\d+):keys=(\d+)/gm)) {
      sizes.set(Number(db), (sizes.get(Number(db)) ?? 0) + Number(keys))
    }
    return sizes
  }

  /** Code by name. */
  async #libraries(side: number): Promise<Map<string, string>> {
    const ifKnown = (error: Error): Reply[][] | Promise<never> => (isUnknownCommand(error) ? [] : Promise.reject(error))
    const lists = await this.pair.everywhere<Reply[]>(side, ['FUNCTION', 'LIST', 'WITHCODE']).catch(ifKnown)
    const original = (code: string): string => withoutServerAlias(Buffer.from(code, 'latin1')).latin1Slice()
    const libraries = lists.flatMap(list => list.map(fieldsOf))
    return new Map(libraries.map(library => [String(library.library_name), original(String(library.library_code))]))
  }

  async #compareLibraries(): Promise<void> {
    const [a, b] = await Promise.all([this.#libraries(0), this.#libraries(1)])
    for (const name of new Set([...a.keys(), ...(this.options.secondMayHaveMore === true ? [] : b.keys())])) {
      if (a.get(name) === b.get(name)) continue
      this.#report(
        `function library ${quoted(name)}`,
        this.pair.missing('', a.has(name), b.has(name)) ?? { what: 'the code differs' },
      )
    }
  }

  /** Selects it on both sides. */
  async #maySelect(db: number): Promise<boolean> {
    const results = await Promise.allSettled([0, 1].map(side => this.pair.everywhere(side, ['SELECT', db])))
    return results.every(({ status }) => status === 'fulfilled')
  }

  async #comparePrefixes(db: number): Promise<void> {
    if (this.options.allowLoss === true) return
    const finding = await lossOf(comparePrefixes(this.pair, this.options.secondMayHaveMore === true))
    if (finding !== undefined) this.#report(`database ${db}`, finding)
  }

  async #compareDatabase(first: number, second: number, size = 0): Promise<void> {
    const { pair } = this
    await Promise.all([pair.everywhere(0, ['SELECT', first]), pair.everywhere(1, ['SELECT', second])])
    await this.#comparePrefixes(first)
    const progress = new Progress(this.output, `database ${first}: compared % keys`, size)
    for await (const keys of pair.keys(0, KEYS_AT_ONCE)) {
      await Promise.all(keys.map(key => this.#compare(first, key)))
      progress.step(keys.length)
    }
    if (this.options.secondMayHaveMore === true) return
    for await (const keys of pair.keys(1, KEYS_AT_ONCE)) {
      await Promise.all(keys.map(async key => (await pair.call(0, ['EXISTS', key])) === 0 && this.#compare(first, key)))
    }
  }

  async #compare(db: number, key: string): Promise<void> {
    this.keys++
    const subject = `key ${quoted(key)} of database ${db}`
    for (let retries = Number(this.options.retries); ; retries--) {
      const { worst, parts } = await this.#check(key)
      // With so many lasting differences, replication lag is not the cause.
      if (worst === undefined || retries === 0 || this.#isNote(worst) || this.counts.differences >= LISTED_MAX) {
        if (worst !== undefined) this.#report(subject, worst)
        if (parts.length === 0) return
        this.changing.push(`${subject}: ${parts.join(', ')}`)
        if (this.options.json !== true) this.output.out(`kept changing, not compared: ${this.changing.at(-1)}\n`)
        return
      }
      await sleep(RETRY_MS)
    }
  }

  /** A difference that an option accepts must not hide one that none does. `parts` names what kept changing. */
  async #check(key: string): Promise<{ worst?: Finding; parts: string[] }> {
    let worst: Finding | undefined
    const parts = new Set<string>()
    for await (const finding of compareKey(this.pair, key, this.options)) {
      if (finding === undefined) continue
      if (finding.changing === true) parts.add(parts.size < PARTS_NAMED_MAX ? finding.what || 'the key' : 'and more')
      else if (finding.minor === true) worst ??= finding
      else if (finding.flag === undefined) return { worst: finding, parts: [] }
      else if (worst?.flag === undefined) worst = finding
    }
    return { worst, parts: [...parts] }
  }

  #isNote({ minor }: Finding): boolean {
    return minor === true && this.options.strict !== true
  }

  #report(subject: string, finding: Finding): void {
    const isNote = this.#isNote(finding)
    if (++this.counts[isNote ? 'notes' : 'differences'] > LISTED_MAX) return
    const remedy = finding.minor === true ? 'omit --strict' : finding.flag && `pass ${finding.flag}`
    const text = `${subject}: ${finding.what}`
    const line = isNote ? `note: ${text}` : remedy === undefined ? text : `${text} (to accept this, ${remedy})`
    this.listed.push(line)
    if (this.options.json !== true) this.output.out(`${line}\n`)
  }
}
