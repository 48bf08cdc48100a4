// One seed of the simulation of read errors. The device fails at a random read of a write or of a timer. The server
// must then equal the replay of its own journal on a healthy device, except in the keys that it has quarantined.

import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { CorruptionError } from '../../../src/base/errors.js'
import { checkDirectory } from '../../../src/cli/admin/directory-check.js'
import { findingText } from '../../../src/integrity/finding-text.js'
import type { Store } from '../../../src/storage/store.js'
import { Seeded } from '../../support/seeded.js'
import type { EventLoop } from './event-loop.js'
import { Client, Instance, isWakeupPending } from './instance.js'
import { splitReplies } from './replies.js'
import type { SimulationOptions } from './simulation.js'
import { assertSameState } from './state.js'
import { Workload } from './workload.js'
import type { Command } from './workload.js'

const SILENT = { out: (): void => undefined, err: (): void => undefined }
const TRIALS_PER_ROUND = 12
const VALUES = { checkpointInterval: 0, checkpointReplayRecords: 0, appendfsync: 'no', replyStallTimeout: 0 } as const

export class ReadErrorSimulation {
  readonly #options: SimulationOptions
  readonly #loop: EventLoop
  readonly #rng: Seeded
  readonly #workload: Workload
  #subject!: Instance
  /** Clients that wait for keys. */
  #blocked: Client[] = []
  /** Reads until one fails; below zero while the device is healthy. */
  #readsLeft = -1
  #badRow: string | undefined
  #staysBad = false

  constructor(options: SimulationOptions) {
    this.#options = options
    this.#loop = options.loop
    this.#rng = new Seeded(Math.imul(options.seed, 0x85ebca6b))
    const world = { nowMs: () => this.#loop.wallMs, port: () => this.#subject.server.tcpPort }
    this.#workload = new Workload(this.#rng, world)
  }

  /** `crashes` counts rounds of trials. @throws at the first difference or finding */
  async run(): Promise<void> {
    const rng = this.#rng
    await this.#start()
    for (let round = 0; round < this.#options.crashes; round++) {
      for (let i = round === 0 ? 4 : 1; i > 0; i--) await this.#send(this.#workload.fill())
      for (let i = rng.below(20); i > 0; i--) await this.#send(this.#workload.next())
      for (let trial = 0; trial < TRIALS_PER_ROUND; trial++) await this.#trial()
      await this.#checkpoint()
      await this.#check()
    }
    await this.#loop.settle(this.#subject.close())
  }

  async #start(): Promise<void> {
    const rng = this.#rng
    process.env.MILLRACE_VERIFY_CHECKPOINTS = '1'
    const values = {
      ...VALUES,
      dir: join(this.#options.dir, 'subject'),
      packedMaxBytes: this.#options.bound ?? rng.pick([0, 0, 300, 32_768]),
      streamNodeMaxEntries: rng.pick([2, 10, 100]),
      hashMaxListpackEntries: rng.pick([0, 8]),
      zsetMaxListpackEntries: rng.pick([0, 8]),
      setMaxIntsetEntries: rng.pick([0, 8]),
    }
    const subject = (this.#subject = await this.#loop.settle(Instance.start(values, this.#loop.clock(5))))
    subject.device.isCached = () => rng.chance(0.7)
    subject.device.fails = row => this.#fails(row)
    const { rows } = subject.server.keyspace
    const scan = rows.scan.bind(rows)
    const fails = (key: Buffer): boolean => this.#fails(key.toString('hex'))
    rows.scan = function* (...range) {
      for (const row of scan(...range)) {
        if (fails(row.key)) throw new CorruptionError('A scanned row cannot be read.')
        yield row
      }
    }
  }

  #fails(row: string): boolean {
    if (this.#readsLeft-- !== 0) return this.#staysBad && row === this.#badRow
    this.#badRow = row
    return true
  }

  async #trial(): Promise<void> {
    const rng = this.#rng
    await this.#checkpoint()
    const runsTimers = rng.chance(0.15)
    this.#loop.advance(runsTimers ? rng.below(4000) : rng.below(4))
    this.#staysBad = rng.chance(0.7)
    let commands: readonly Command[] = []
    // A read that fails is likely to be an early one, since most commands have few.
    while (this.#badRow === undefined && rng.chance(0.9)) {
      this.#unload()
      this.#readsLeft = rng.below(rng.pick([2, 4, 8, 24]))
      if (runsTimers) await this.#runTimers()
      else await this.#send((commands = this.#workload.next()))
    }
    const hasFailed = this.#badRow !== undefined
    this.#readsLeft = -1
    this.#badRow = undefined
    if (!hasFailed) return
    const { reader } = this.#subject.server.keyspace.rows as Store
    // A prefetch that failed would fail the next reader too.
    reader.refresh()
    this.#options.note('read error')
    const fenced = this.#fencedKeys()
    if (fenced.length > 0) this.#options.note(`fenced by ${runsTimers ? 'a timer' : nameOf(commands)}`)
    await this.#compareWithReplay(new Set(fenced.map(({ index, name }) => `${index}/${name}`)))
    if (fenced.length > 0) await this.#remove(fenced)
  }

  /** What a fenced key holds must be storable, and the key must refuse everything but its deletion. */
  async #remove(fenced: readonly { index: number; name: string }[]): Promise<void> {
    this.#options.note('fence')
    if (this.#rng.chance(0.7)) await this.#checkpoint()
    for (const { index, name } of fenced) {
      const commands = [
        ['SELECT', String(index)],
        ['DUMP', name],
        ['SET', name, 'x'],
        ['DEL', name],
      ]
      const [, ...replies] = await this.#send(commands)
      if (!/^-CORRUPT[^]*-CORRUPT[^]*:1\r\n$/.test(replies.join(''))) throw new Error(`${name}: ${replies.join('')}`)
    }
  }

  #fencedKeys(): { index: number; name: string }[] {
    return this.#subject.server.keyspace.databases.flatMap(({ index, generation }) =>
      Array.from(generation.quarantined ?? [], ({ name }) => ({ index, name })),
    )
  }

  #unload(): void {
    const { keyspace } = this.#subject.server
    if (this.#rng.chance(0.6)) keyspace.unloadAll()
    if (this.#rng.chance(0.5)) keyspace.rows.cache.unloadParts(Infinity)
    keyspace.rows.cache.shed(Infinity)
  }

  async #runTimers(): Promise<void> {
    this.#options.note('timers')
    this.#subject.server.timers.runDue()
    // The expire cycle runs too.
    for (let turn = 0; turn < 120; turn++) await this.#turn()
  }

  async #turn(): Promise<void> {
    this.#advance()
    await this.#loop.turn()
  }

  #advance(): void {
    const subject = this.#subject
    subject.assertRunning()
    for (const complete of subject.device.fetches.splice(0)) complete()
    subject.storage.step(2000)
  }

  #until(done: () => boolean): Promise<void> {
    return this.#loop.until(done, () => this.#advance())
  }

  async #send(commands: readonly Command[]): Promise<string[]> {
    this.#options.note('request', commands)
    const client = new Client(this.#subject)
    client.send(commands)
    const isAnswered = (): boolean => client.executed && splitReplies(client.received).length >= commands.length
    await this.#until(() => (client.blocked || client.session.closing || isAnswered()) && !isWakeupPending())
    await this.#turn()
    // A long reply that meets the error ends with its connection.
    const replies = client.session.closing ? [] : splitReplies(client.take())
    replies.forEach((reply, i) => this.#workload.observe(commands[i], reply))
    if (client.blocked) this.#blocked.push(client)
    else client.close()
    if (this.#blocked.length > 3) this.#blocked.shift()!.close()
    return replies
  }

  async #checkpoint(): Promise<void> {
    const { durability } = this.#subject.server
    let isDone = false
    await this.#until(() => !durability.checkpoints.running)
    void durability.checkpoint().then(() => (isDone = true))
    await this.#until(() => isDone && !durability.checkpoints.running)
  }

  #copy(): string {
    const copy = join(this.#options.dir, 'copy')
    rmSync(copy, { recursive: true, force: true })
    cpSync(join(this.#options.dir, 'subject'), copy, { recursive: true, filter: path => !path.endsWith('/reserve') })
    return copy
  }

  async #compareWithReplay(fenced: ReadonlySet<string>): Promise<void> {
    // Both servers then have nothing left to expire.
    const subject = this.#subject
    for (const db of subject.server.keyspace.databases) {
      const names = Array.from(db.scanner.keys(), ({ name }) => ['EXISTS', name])
      if (names.length > 0) await this.#send([['SELECT', String(db.index)], ...names])
    }
    await this.#loop.settleApart(async () => {
      const replayed = await Instance.start({ ...VALUES, dir: this.#copy() }, this.#loop.clock(0))
      assertSameState(subject.server, replayed.server, fenced)
      await replayed.close()
    })
  }

  async #check(): Promise<void> {
    const { store, journal } = await this.#loop.settleApart(() => checkDirectory(this.#copy(), SILENT))
    // The pages of a value whose records could not be read stay behind when it is deleted, so waste is no finding.
    const problems = [...store.findings.map(findingText), ...journal.findings]
    if (problems.length > 0) throw new Error(`check found: ${problems.join('; ')}`)
  }
}

function nameOf(commands: readonly Command[]): string {
  if (commands[0][0] === 'MULTI' || commands.length > 1) return 'several commands'
  return commands[0][0] === 'EVAL' ? 'a script' : commands[0][0]
}
