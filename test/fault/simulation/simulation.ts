// One seed of the crash simulation. The same commands go to a subject, whose checkpoint slices, evictions and cold
// reads are interleaved with them and which crashes again and again, and to a reference that keeps all in memory.

import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { DiskLevel } from '../../../src/base/disk-headroom.js'
import { findingText } from '../../../src/integrity/finding-text.js'
import { checkDirectory } from '../../../src/cli/admin/directory-check.js'
import type { ConfigValues } from '../../../src/config/config-options.js'
import type { PackedStore } from '../../../src/storage/packed/packed-store.js'
import { RETENTION_DELAY_MS } from '../../../src/types/queue/policy/stream-policy.js'
import type { StreamValue } from '../../../src/types/stream/stream-api.js'
import { queuesOf } from '../../../src/commands/queue/queues-of.js'
import { deliveryOf, limitsOf, policyOf } from '../../../src/types/queue/accessors.js'
import { randomBound } from '../../support/packed-bound.js'
import { Seeded } from '../../support/seeded.js'
import type { EventLoop } from './event-loop.js'
import { HolePunching } from './hole-punching.js'
import { Client, Instance, isWakeupPending } from './instance.js'
import type { Model, ModelHost } from './model-host.js'
import { assertSameReplies, forReference, splitReplies } from './replies.js'
import { assertSameState } from './state.js'
import { WallClock } from './wall-clock.js'
import { Workload } from './workload.js'
import type { Command } from './workload.js'

export interface SimulationOptions {
  readonly seed: number
  readonly crashes: number
  readonly dir: string
  readonly loop: EventLoop
  /** The share of runs in verifying mode. 0 leaves all detection to the comparisons and to `check`. */
  readonly verifyShare: number
  /** Checkpoints and unloads all values between any two requests. */
  readonly unload: boolean
  /** Sets the wall clock forward and back now and then. */
  readonly stepsClock: boolean
  /** Takes the commands from this model, which checks their replies. */
  readonly model?: new (rng: Seeded, host: ModelHost) => Model
  /** The subject's packed-max-bytes; drawn anew now and then if undefined. */
  readonly bound: number | undefined
  /** Told of everything that happens. */
  note(event: string, commands?: readonly Command[]): void
}

/** Commands, and their connections to both servers. */
interface Exchange {
  readonly commands: readonly Command[]
  readonly subject: Client
  readonly reference: Client
}

const HELD_TURNS_MAX = 200
const RESERVE_BYTES = 64 << 10
const FILL_SCRIPT = "#!lua flags=allow-oom\nreturn redis.call('RPUSH', KEYS[1], ARGV[1])"
const SILENT = { out: (): void => undefined, err: (): void => undefined }

export class Simulation {
  readonly #options: SimulationOptions
  readonly #loop: EventLoop
  readonly #rng: Seeded
  /** Apart, so that the number of reads does not change the commands of a seed. */
  readonly #deviceRng: Seeded
  readonly #clockRng: Seeded
  readonly #holes: HolePunching
  readonly #wallClock: WallClock
  readonly #workload: Workload
  #subject!: Instance
  #reference!: Instance
  #crashes = 0
  #restartedMs = -Infinity
  #lastReply = ''
  #heldFetches: (() => void)[] = []
  /** Blocked, or stalled in a long reply. */
  readonly #waiting: Exchange[] = []
  /** Chances per command, drawn anew at each start. */
  #rates = { checkpoint: 0, step: 0, evict: 0, snapshot: 0, clean: 0 }
  /** A round of the subject's cleaner. */
  #cleaning: Iterator<unknown> | undefined

  constructor(options: SimulationOptions) {
    this.#options = options
    this.#loop = options.loop
    // The generator's first numbers are alike for neighbouring seeds.
    this.#rng = new Seeded(Math.imul(options.seed, 0x85ebca6b))
    this.#deviceRng = new Seeded(Math.imul(options.seed, 0x9e3779b1))
    this.#clockRng = new Seeded(Math.imul(options.seed, 0xc2b2ae35))
    this.#holes = new HolePunching(new Seeded(Math.imul(options.seed, 0x27d4eb2f)), options.note)
    this.#wallClock = new WallClock(this.#loop, this.#clockRng)
    const world = { nowMs: () => this.#loop.wallMs, port: () => this.#reference.server.tcpPort }
    this.#workload = new Workload(this.#rng, world)
  }

  /** @throws at the first difference or finding */
  async run(): Promise<void> {
    const [loop, rng] = [this.#loop, this.#rng]
    const values = { dir: join(this.#options.dir, 'reference'), checkpointInterval: 0, checkpointReplayRecords: 0 }
    this.#reference = await loop.settle(Instance.start(values, loop.clock(0)))
    await this.#start()
    const model = await this.#startModel()
    for (let i = 0; i < 4 && model === undefined; i++) await this.#exchange(this.#workload.fill())
    while (this.#crashes < this.#options.crashes) {
      for (let left = rng.below(rng.pick([5, 20, 60])); left > 0; left--) {
        if (this.#options.stepsClock && this.#clockRng.chance(0.03)) await this.#stepClock(model)
        if (model !== undefined) {
          await model.step()
          continue
        }
        loop.advance(rng.chance(0.02) ? rng.below(6000) : rng.below(4))
        await this.#expireAwaitedKeys()
        await this.#disturb()
        const { timers } = queuesOf(this.#reference.server.keyspace)
        if (timers.streamCount + timers.timerCount > 0 && rng.chance(0.15)) await this.#runTimers()
        if (rng.chance(0.03)) await this.#administer(this.#workload.administrative())
        else await this.#request(this.#workload.next())
      }
      if (this.#crashes % 4 === 3) await this.#stepPastEncoding(this.#crashes % 8 === 7)
      await this.#crash()
      await this.#start()
      this.#shareGrace()
      this.#wallClock.restarted(this.#subject.server, this.#reference.server)
      await loop.turn()
      if (model !== undefined && (rng.chance(0.5) || this.#crashes === this.#options.crashes)) await model.verify()
      // Not always: comparing loads every value, and commands must meet unloaded ones too.
      if (rng.chance(0.15) || this.#crashes === this.#options.crashes) await this.#compare()
    }
    // A drain runs on a reserve of a few pages, which a long reader would use up.
    this.#holes.stop(this.#subject.storage)
    await model?.drain()
    await loop.settle(Promise.all([this.#subject.close(), this.#reference.close()]))
  }

  /** The reference does not restart, so it is given the subject's grace period. */
  #shareGrace(): void {
    const { workerTime } = this.#subject.server.timers
    const hasGrace = workerTime.graceEndMs(Infinity, this.#loop.wallMs) !== undefined
    this.#reference.server.timers.workerTime.begin(workerTime.servingSinceMs, hasGrace)
    this.#restartedMs = this.#loop.elapsedMs
  }

  async #startModel(): Promise<Model | undefined> {
    if (this.#options.model === undefined) return undefined
    const model = new this.#options.model(this.#rng, {
      nowMs: () => this.#loop.wallMs,
      uptimeMs: () => this.#loop.elapsedMs - this.#restartedMs,
      note: this.#options.note,
      send: async commands => {
        await this.#disturb()
        await this.#exchange(commands, false)
        return this.#lastReply
      },
      pass: async ms => {
        await this.#disturb()
        await this.#runTimers(ms)
      },
      fillDisk: () => this.#fillDisk(),
    })
    await model.start()
    return model
  }

  async #stepClock(model: Model | undefined): Promise<void> {
    if (this.#waiting.length > 0) return
    // A step back would revive what only one server's expire cycle has removed.
    if (model === undefined) await this.#exchange([['PING'], ...this.#keyLookups(), ...this.#hashLookups()], false)
    await this.#disturb()
    this.#expireProducers()
    const step = this.#wallClock.step([this.#subject.server, this.#reference.server])
    this.#options.note(step.toMs > step.fromMs ? 'clock set forward' : 'clock set back', [
      [`${step.toMs - step.fromMs}`],
    ])
    await this.#loop.turn()
    await model?.clockStepped(step)
  }

  /** Both servers get a quota of one byte, and then a key that overdraws their reserves. */
  async #fillDisk(): Promise<void> {
    const servers = [this.#subject, this.#reference]
    await this.#exchange([['CONFIG', 'SET', 'max-disk-bytes', '1', 'disk-reserve-bytes', String(RESERVE_BYTES)]], false)
    while (servers.some(({ server }) => server.durability.disk.headroom.level < DiskLevel.Overdrawn)) {
      const noise = Array.from({ length: RESERVE_BYTES / 8 }, () => this.#rng.below(2 ** 30).toString(36)).join('')
      await this.#exchange([['EVAL', FILL_SCRIPT, '1', 'filler', noise]], false)
      let running = servers.length
      for (const { server } of servers) void server.durability.checkpoint().finally(() => running--)
      await this.#until(() => running === 0)
    }
  }

  get #dir(): string {
    return join(this.#options.dir, `subject-${this.#crashes}`)
  }

  async #start(): Promise<void> {
    const rng = this.#rng
    // Eager encoding flushes buffered state, which could hide a fault: some runs go without.
    process.env.MILLRACE_VERIFY_CHECKPOINTS = rng.chance(this.#options.verifyShare) ? '1' : '0'
    this.#rates = {
      checkpoint: rng.pick([0.03, 0.2, 1]),
      step: rng.pick([0.1, 0.4, 0.8]),
      evict: rng.pick([0, 0.2, 1]),
      snapshot: rng.pick([0, 0, 0.1, 0.8]),
      clean: rng.pick([0, 0.3, 1]),
    }
    const values = { ...randomConfig(rng), packedMaxBytes: this.#options.bound ?? randomBound(rng), dir: this.#dir }
    this.#subject = await this.#loop.settle(Instance.start(values, this.#loop.clock(rng.pick([5, 200, 2000]))))
    const cachedShare = this.#deviceRng.pick([0, 0, 0.5, 0.95])
    this.#subject.device.isCached = () => this.#deviceRng.chance(cachedShare)
    this.#cleaning = undefined
    this.#holes.restarted()
    this.#packed.blockBytes = rng.pick([1300, 4000, this.#packed.blockBytes])
    // These limits change what later commands do, so the reference takes them over.
    const limits = Object.entries(values).filter(([name]) => name.startsWith('stream'))
    const words = limits.flatMap(([name, value]) => [name.replace(/[A-Z]/g, '-$&').toLowerCase(), String(value)])
    const client = new Client(this.#reference)
    client.send([['CONFIG', 'SET', ...words]])
    client.close()
  }

  /** After a pause that outlasts the slack of any timer, both servers must have the same work due. */
  async #runTimers(pauseMs = 1000): Promise<void> {
    if (this.#waiting.length > 0) return
    this.#options.note('timers')
    this.#loop.advance(pauseMs)
    this.#alignTimers(stream => keepsJobs(stream) || dependsOnTimerOrder(stream))
    for (const { server } of [this.#subject, this.#reference]) server.timers.runDue()
    await this.#loop.turn()
    if (this.#options.model !== undefined) return
    // What a group's timer finishes, retention removes in this run or the next, depending on whose timer was first.
    this.#loop.advance(RETENTION_DELAY_MS)
    this.#alignTimers(keepsJobs)
    for (const { server } of [this.#subject, this.#reference]) server.timers.runDue()
    await this.#loop.turn()
  }

  /**
   * A timer may fire early on one server. Whether entries are trimmed or come due before or after a group indexes them
   * or lets others time out changes its turns and its dead letters. Where that can happen, both run all of a stream's
   * timers, in the order that a packed stream has.
   */
  #alignTimers(needsIt: (stream: StreamValue) => boolean): void {
    for (const db of this.#reference.server.keyspace.databases) {
      for (const { name, type, value } of db.scanner.keys()) {
        if (type !== 'stream' || !needsIt(value as StreamValue)) continue
        const twin = this.#subject.server.keyspace.databases[db.index].findEvenExpired(name)?.value
        for (const stream of [value, twin] as (StreamValue | undefined)[]) {
          if (policyOf(stream) === undefined || stream.record !== undefined) continue
          // The pace of this search is lost in a crash, and decides at what time a removed job ends.
          if (policyOf(stream)!.jobs !== undefined) policyOf(stream)!.jobs.sweep = { from: '', atMs: 0, writes: -1 }
          // Unlike wakeAt(), this can also postpone the timer.
          policyOf(stream)!.fire(Infinity, policyOf(stream)!.hasIndexedGroups ? 0 : 1, () => 0)
          for (const group of stream.groups()) deliveryOf(group)?.record.wakeAt(0)
        }
      }
    }
  }

  /** The servers' expire cycles run at different moments, and a key that expires ends the waits for it. */
  async #expireAwaitedKeys(): Promise<void> {
    const words = this.#waiting.flatMap(({ commands, subject }) => (subject.blocked ? commands.flat() : []))
    if (words.length > 0) await this.#exchange([['EXISTS', ...words]], false)
  }

  /** Background work between two commands. */
  async #disturb(): Promise<void> {
    const [rng, rates] = [this.#rng, this.#rates]
    const { storage } = this.#subject
    this.#holes.disturb(storage)
    if (this.#packed.chunks.count > 0) this.#options.note(`chunks while ${storage.phase}`)
    if (rng.chance(rates.clean)) this.#cleanSome()
    if (this.#options.bound === undefined && rng.chance(0.05)) this.#repack()
    if (this.#options.unload) await this.#unloadEverything()
    if (rng.chance(rates.snapshot)) return this.#freshSnapshot()
    if (storage.phase === 'idle' && rng.chance(rates.checkpoint)) await this.#requestCheckpoint()
    while (storage.phase !== 'idle' && rng.chance(rates.step)) {
      const fails = rng.chance(0.02)
      this.#options.note(fails ? 'checkpoint failure' : `step while ${storage.phase}`)
      if (fails) storage.fail()
      else storage.step(rng.pick([3, 2000]))
      await this.#loop.turn()
    }
    if (rng.chance(rates.evict)) this.#evict()
  }

  get #packed(): PackedStore {
    return this.#subject.server.keyspace.rows.packed!
  }

  /** The server's own rounds would wait for megabytes of dead records. */
  #cleanSome(): void {
    const cleaner = this.#subject.server.keyspace.cleaner!
    this.#cleaning ??= cleaner.clean(cleaner.choose({ share: 0.05, bytes: 0 }, 1 << 20).blocks, 1 << 20)
    const before = this.#packed.dirtyBytes
    for (let steps = this.#rng.between(1, 4); steps > 0 && this.#cleaning !== undefined; steps--) {
      if (this.#cleaning.next().done === true) this.#cleaning = undefined
    }
    if (this.#packed.dirtyBytes > before) this.#options.note(`cleaning while ${this.#subject.storage.phase}`)
  }

  /** Moves the bound, and converts what is below it as after an upgrade. */
  #repack(): void {
    this.#packed.bound.bytes = randomBound(this.#rng)
    const before = this.#packed.dirtyBytes
    for (const db of this.#subject.server.keyspace.databases) {
      for (const { name } of Array.from(db.scanner.keys())) if (this.#rng.chance(0.7)) db.pack(name)
    }
    if (this.#packed.dirtyBytes > before) this.#options.note('conversion')
  }

  /**
   * Puts a snapshot point right before the next command, where a change that precedes touch() does harm. Failing the
   * running checkpoint leaves its rows dirty, so that the new snapshot holds many.
   */
  async #freshSnapshot(): Promise<void> {
    const { storage } = this.#subject
    const step = (): void => storage.step(2000)
    await this.#loop.until(() => storage.phase !== 'encoding', step)
    if (this.#rng.chance(0.7)) storage.fail()
    await this.#loop.until(() => storage.phase === 'idle', step)
    await this.#loop.turn()
    await this.#requestCheckpoint()
  }

  async #requestCheckpoint(): Promise<void> {
    this.#options.note('checkpoint request')
    this.#subject.server.durability.checkpoint().catch(() => undefined)
    await this.#loop.turn()
  }

  /** @throws when a key stays open although no client can have pinned it */
  async #unloadEverything(): Promise<void> {
    const { server, storage } = this.#subject
    const mayBePinned = Array.from(server.sessions()).some(one => one.waitsFor('records') || one.waitsFor('output'))
    for (let checkpoints = 0; this.#unload() > 0; checkpoints++) {
      if (mayBePinned && checkpoints === 2) return
      if (checkpoints === 50) throw new Error(`${server.keyspace.openKeys} keys do not unload`)
      await this.#requestCheckpoint()
      await this.#loop.until(
        () => storage.phase === 'idle',
        () => storage.step(2000),
      )
      await this.#loop.turn()
    }
    this.#options.note('everything unloaded')
  }

  /** Unloads what is clean, and returns 0 if that was all. */
  #unload(): number {
    const { keyspace } = this.#subject.server
    const before = keyspace.openKeys
    keyspace.unloadAll()
    keyspace.rows.cache.unloadParts(Infinity)
    if (keyspace.openKeys < before) this.#options.note('unloading')
    return keyspace.openKeys + Math.sign(this.#packed.arena.usedBytes)
  }

  #evict(): void {
    if (this.#rng.chance(0.5)) this.#unload()
    if (this.#subject.server.keyspace.rows.cache.shed(this.#rng.pick([5000, Infinity])) > 0)
      this.#options.note('eviction')
  }

  /** Turns the loop until `done`. Checkpoints advance only when a client seems to wait for one. */
  async #until(done: () => boolean): Promise<void> {
    let turns = 0
    await this.#loop.until(done, () => {
      if (++turns > HELD_TURNS_MAX) this.#subject.device.fetches.push(...this.#heldFetches.splice(0))
      for (const instance of [this.#subject, this.#reference]) {
        instance.assertRunning()
        const { fetches } = instance.device
        if (fetches.length > 0) fetches.splice(this.#deviceRng.below(fetches.length), 1)[0]()
        if (turns > 20) instance.storage.step(2000)
      }
    })
  }

  async #answered(client: Client, count: number): Promise<void> {
    await this.#until(() => client.blocked || (client.executed && splitReplies(client.received).length >= count))
  }

  /** Sends the commands as one pipeline, or one by one with background work in between. */
  async #request(commands: readonly Command[]): Promise<void> {
    const needsOneConnection = commands.some(([name]) => name === 'MULTI' || name === 'SELECT')
    if (needsOneConnection || (!this.#options.unload && this.#rng.chance(0.25))) return this.#exchange(commands)
    for (const [i, command] of commands.entries()) {
      if (i > 0) await this.#disturb()
      await this.#exchange([command])
    }
  }

  async #exchange(commands: readonly Command[], mayBeOvertaken = true): Promise<void> {
    // As in Redis, KEYS lists a hash whose fields have all expired until the expire cycle gets there.
    if (commands.some(words => words.includes('KEYS'))) await this.#exchange([['PING'], ...this.#hashLookups()], false)
    this.#options.note(`request while ${this.#subject.storage.phase}`, commands)
    const [subject, reference] = [new Client(this.#subject), new Client(this.#reference)]
    const { fetches } = this.#subject.device
    const alone = commands.length === 1 && commands[0][0] !== 'SPOP'
    subject.send(commands)
    if (alone && mayBeOvertaken && subject.session.waitsFor('records') && fetches.length > 0)
      await this.#overtake(subject)
    if (alone) await this.#until(() => !subject.session.waitsFor('records'))
    const stalls = alone && subject.session.waitsFor('output')
    if (stalls) subject.stall(true)
    else await this.#answered(subject, commands.length)
    if (isWakeupPending()) this.#options.note('cold wake-up')
    await this.#until(() => !isWakeupPending())
    reference.send(commands.map(command => forReference(command, subject.received)))
    await this.#answered(reference, commands.length)
    const exchange = { commands, subject, reference }
    if (!stalls && !subject.blocked) return this.#finish(exchange)
    this.#options.note(stalls ? 'stalled reply' : 'blocked client')
    this.#waiting.push(exchange)
    // A blocked command has no reply to wait for, but the consumer it created must be journaled before a crash.
    await this.#loop.turn()
  }

  /** Holds back a command and its cold reads while other things happen. */
  async #overtake({ session }: Client): Promise<void> {
    const { fetches } = this.#subject.device
    // Another command may need the same fetch, and must still run first.
    let hasArrived = false
    const gate = Object.assign(session, { retry: () => (hasArrived = true) }) as { retry?: unknown }
    this.#heldFetches = fetches.splice(0)
    this.#options.note('cold read')
    await this.#disturb()
    if (this.#rng.chance(0.5)) await this.#exchange(this.#workload.next(), false)
    this.#options.note('cold read done')
    fetches.push(...this.#heldFetches.splice(0))
    delete gate.retry
    if (hasArrived) session.retry()
  }

  #finish({ commands, subject, reference }: Exchange): void {
    const replies = splitReplies(subject.take())
    assertSameReplies(commands, replies, splitReplies(reference.take()))
    this.#lastReply = replies.at(-1) ?? ''
    replies.forEach((reply, i) => this.#workload.observe(commands[i], reply))
    subject.close()
    reference.close()
  }

  async #administer(commands: readonly Command[]): Promise<void> {
    this.#options.note('administrative request', commands)
    const client = new Client(this.#subject)
    client.send(commands)
    await this.#until(() => client.executed && client.received !== '')
    client.close()
  }

  /** The last phases of a checkpoint are so short that chance alone rarely puts a crash there. */
  async #stepPastEncoding(commits: boolean): Promise<void> {
    const { storage } = this.#subject
    await this.#loop.until(
      () => storage.phase !== 'encoding',
      () => storage.step(2000),
    )
    if (commits && storage.phase === 'encoded') storage.step(2000)
  }

  /** The files as they are now are what kill -9 leaves. The old server then runs on, only to be compared. */
  async #crash(): Promise<void> {
    this.#options.note(`crash while ${this.#subject.storage.phase}`)
    if (this.#holes.isInPass) this.#options.note('crash while returning space')
    const before = this.#dir
    this.#crashes++
    cpSync(before, this.#dir, { recursive: true, filter: path => !path.endsWith('/store/reserve') })
    for (const exchange of this.#waiting.splice(0)) {
      exchange.subject.stall(false)
      await this.#answered(exchange.subject, exchange.commands.length)
      await this.#answered(exchange.reference, exchange.commands.length)
      this.#finish(exchange)
    }
    await this.#compare()
    this.#holes.stop(this.#subject.storage)
    await this.#loop.settle(this.#subject.close())
    rmSync(before, { recursive: true })
    const { store, journal } = await this.#loop.settleApart(() => checkDirectory(this.#dir, SILENT))
    const problems = [...store.findings.map(findingText), ...journal.findings, ...store.waste]
    if (problems.length > 0) throw new Error(`check found: ${problems.join('; ')}`)
  }

  async #compare(): Promise<void> {
    await this.#exchange([['FUNCTION', 'LIST', 'WITHCODE'], ...this.#hashLookups()], false)
    this.#expireProducers()
    assertSameState(this.#subject.server, this.#reference.server)
  }

  /** A server's timer deletes expired producers only in the streams that have had idempotent adds since its start. */
  #expireProducers(): void {
    for (const db of this.#reference.server.keyspace.databases) {
      for (const { name, type, value } of Array.from(db.scanner.keys())) {
        if (type !== 'stream' || !(value as StreamValue).usesIdempotence) continue
        for (const { server } of [this.#subject, this.#reference]) {
          server.executor.runner.background(() => {
            const own = server.keyspace.databases[db.index]
            const entry = own.findEvenExpired(name)
            if (entry?.type !== 'stream') return
            while (server.keyspace.producerExpiry.expireSome(own, name, entry.value as StreamValue));
          })
        }
      }
    }
  }

  /** Of all keys, also those that have expired. */
  #keyLookups(): Command[] {
    return [this.#subject, this.#reference].flatMap(({ server }) =>
      server.keyspace.databases.flatMap(db => {
        const names = db.scanner.scanAll(0n, 1e6).entries.map(({ name }) => name)
        return names.length === 0
          ? []
          : [
              ['SELECT', String(db.index)],
              ['EXISTS', ...names],
            ]
      }),
    )
  }

  /** Looking a key up removes what has expired of it. */
  #hashLookups(): Command[] {
    return [this.#subject, this.#reference].flatMap(({ server }) =>
      server.keyspace.databases.flatMap(db => {
        const hashes = Array.from(db.scanner.keys()).filter(entry => entry.type === 'hash')
        return hashes.flatMap(({ name }) => [
          ['SELECT', String(db.index)],
          ['HLEN', name],
        ])
      }),
    )
  }
}

function dependsOnTimerOrder(stream: StreamValue): boolean {
  if (limitsOf(stream)?.drop === 'any') return true
  if (policyOf(stream)?.hasIndexedGroups !== true) return false
  if (policyOf(stream)!.schedule.count > 0) return true
  return stream.groups().some(group => {
    const delivery = deliveryOf(group)
    // Dropping trimmed entries raises the last delivered ID, unless retention has removed the entry to raise it to.
    return delivery?.record.settings.filter !== undefined || (delivery?.scheduler.backlog.staleCount ?? 0) > 0
  })
}

function randomConfig(rng: Seeded): Partial<ConfigValues> {
  return {
    appendfsync: rng.pick(['no', 'everysec', 'everysec', 'always'] as const),
    databases: rng.pick([16, 16, 20]),
    pageCacheBytes: rng.pick([16 << 10, 256 << 10, 64 << 20]),
    checkpointReplayRecords: rng.pick([0, 20]),
    replyStallTimeout: 0,
    hashMaxListpackEntries: rng.pick([0, 8, 512]),
    zsetMaxListpackEntries: rng.pick([0, 8, 128]),
    setMaxIntsetEntries: rng.pick([0, 8, 512]),
    listMaxListpackSize: rng.pick([-2, 4]),
    streamNodeMaxEntries: rng.pick([2, 10, 100]),
    streamNodeMaxBytes: rng.pick([200, 4096]),
    streamIdmpDuration: rng.pick([2, 100]),
    streamIdmpMaxsize: rng.pick([2, 100]),
  }
}

function keepsJobs(stream: StreamValue): boolean {
  return stream.record === undefined && policyOf(stream)?.jobs !== undefined
}
