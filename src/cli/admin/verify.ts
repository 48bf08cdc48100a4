// `millrace verify`: compares the data of two running servers, using read commands only.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Redis } from 'ioredis'
import { systemClock } from '../../base/clock.js'
import { UsageError } from '../../base/errors.js'
import type { ToolOutput, ToolRun } from '../../base/tool.js'
import { addTlsOptions, connectTool, serverTarget } from '../../sdk/client/tool-connection.js'
import type { ConnectionFlags } from '../../sdk/client/tool-connection.js'
import { quoted } from '../../integrity/finding-text.js'
import { Progress } from './progress.js'
import { parsed, toolCommand } from './tool-arguments.js'
import { fieldsOf, ServerPair } from './verify-pair.js'
import type { Finding, Reply } from './verify-pair.js'
import { compareKey } from './verify-values.js'

const KEYS_AT_ONCE = 64
const LISTED_MAX = 100
const RETRY_MS = 200

interface Options extends ConnectionFlags {
  readonly strict?: boolean
  readonly ignoreDeliveryCounts?: boolean
  readonly retries: string
  readonly json?: boolean
}

export const verifyTool: ToolRun = async (argv, output) => {
  const command = toolCommand('verify', 'Compares the data of two servers; exits with 2 if it differs.', output)
    .argument('<url>', 'redis[s]://[[user]:password@]host[:port][/db]; all databases unless one is named')
    .argument('<other-url>')
    .option('--strict', "also fail on stream state that Redis' replication does not keep")
    .option('--ignore-delivery-counts', 'Redis does not replicate those of history reads')
    .option('--retries <n>', 'how often to recheck a key that differs', '3')
    .option('--json', 'the report as JSON')
  if (!parsed(addTlsOptions(command), argv)) return 0
  const options = command.opts<Options>()
  if (!/^\d+$/.test(options.retries)) throw new UsageError('verify: --retries must be a whole number.')
  const targets = command.args.map(url => serverTarget(/^rediss:/i.test(url) ? { ...options, url } : { url }))
  const clients: Redis[] = []
  try {
    for (const target of targets) clients.push(await connectTool(target))
    const verification = new Verification(
      new ServerPair(
        clients,
        targets.map(({ label }) => label),
      ),
      options,
      output,
    )
    await verification.run(targets[0].db ?? targets[1].db, targets[1].db ?? targets[0].db)
    const { keys, counts, listed } = verification
    const notes = counts.notes > 0 ? `, ${counts.notes} notes` : ''
    if (options.json === true)
      output.out(`${JSON.stringify({ equal: counts.differences === 0, keys, ...counts, listed })}\n`)
    else output.out(`Compared ${keys} keys: ${counts.differences || 'no'} differences${notes}\n`)
    return counts.differences === 0 ? 0 : 2
  } finally {
    for (const client of clients) client.disconnect()
  }
}

class Verification {
  keys = 0
  readonly counts = { differences: 0, notes: 0 }
  readonly listed: string[] = []

  constructor(
    readonly pair: ServerPair,
    readonly options: Options,
    readonly output: ToolOutput,
  ) {}

  async run(first: number | undefined, second: number | undefined): Promise<void> {
    const { pair } = this
    const sizes = (await pair.both<string>(['INFO', 'keyspace'])).map(
      info => new Map(Array.from(info.matchAll(/^db(\d+):keys=(\d+)/gm), ([, db, keys]) => [Number(db), Number(keys)])),
    )
    if (first !== undefined) return this.#compareDatabase(first, second ?? first, sizes[0].get(first))
    for (const db of new Set([...sizes[0].keys(), ...sizes[1].keys()]))
      await this.#compareDatabase(db, db, sizes[0].get(db))
    const [a, b] = (await pair.ifKnown<Reply[]>(['FUNCTION', 'LIST', 'WITHCODE'])).map(
      list => new Map(list?.map(fieldsOf).map(library => [library.library_name, library.library_code])),
    )
    for (const name of new Set([...a.keys(), ...b.keys()])) {
      if (a.get(name) === b.get(name)) continue
      this.#report(
        `function library ${quoted(String(name))}`,
        pair.missing('', a.has(name), b.has(name)) ?? { what: 'the code differs' },
      )
    }
  }

  async #compareDatabase(first: number, second: number, size = 0): Promise<void> {
    const { pair } = this
    await Promise.all([pair.call(0, ['SELECT', first]), pair.call(1, ['SELECT', second])])
    const progress = new Progress(this.output, systemClock, `database ${first}: compared % keys`, size)
    for await (const keys of pair.scan(0, ['SCAN'], KEYS_AT_ONCE)) {
      await Promise.all(keys.map(key => this.#compare(first, key)))
      progress.step(keys.length)
    }
    for await (const keys of pair.scan(1, ['SCAN'], KEYS_AT_ONCE)) {
      await Promise.all(keys.map(async key => (await pair.call(0, ['EXISTS', key])) === 0 && this.#compare(first, key)))
    }
  }

  async #compare(db: number, key: string): Promise<void> {
    this.keys++
    for (let retries = Number(this.options.retries); ; retries--) {
      const finding = await this.#worstFinding(key)
      if (finding === undefined) return
      // With so many lasting differences, replication lag is not the cause.
      if (retries === 0 || finding.minor === true || this.counts.differences >= LISTED_MAX) {
        return this.#report(`key ${quoted(key)} of database ${db}`, finding)
      }
      await sleep(RETRY_MS)
    }
  }

  async #worstFinding(key: string): Promise<Finding | undefined> {
    let note: Finding | undefined
    for await (const finding of compareKey(this.pair, key, this.options.ignoreDeliveryCounts === true)) {
      if (finding !== undefined && (finding.minor !== true || this.options.strict === true))
        return { what: finding.what }
      note ??= finding
    }
    return note
  }

  #report(subject: string, { what, minor }: Finding): void {
    if (++this.counts[minor === true ? 'notes' : 'differences'] > LISTED_MAX) return
    const line = `${minor === true ? 'note: ' : ''}${subject}: ${what}`
    this.listed.push(line)
    if (this.options.json !== true) this.output.out(`${line}\n`)
  }
}
