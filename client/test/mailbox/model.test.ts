// Random days of a mailbox service against an obvious model: producers (with retries), a materializer that crashes at
// every step, takeovers, logs that begin anew, a split, expiries, truncations, and clients that read meanwhile. In the
// end every client has every message of its user, each once, or was told that it had to be rebuilt; no sequence was
// ever seen to step back. Every second client follows through a gateway. In the last case the server materializes its
// own log, and is killed meanwhile. MODEL_OPS is the number of operations per backend; SEED repeats a run.

import { Redis } from 'ioredis'
import t from 'tap'
import type { Test } from 'tap'
import { CursorSigner } from '../../src/mailbox/cursor.js'
import { laneOf } from '../../src/mailbox/lane.js'
import { CursorExpired, CursorRebased } from '../../src/mailbox/mailbox-error.js'
import type { MailboxGateway } from '../../src/mailbox/mailbox-gateway.js'
import { MailboxReader } from '../../src/mailbox/mailbox-reader.js'
import { mailboxSeq } from '../../src/mailbox/mailbox-seq.js'
import type { MailboxSeq } from '../../src/mailbox/mailbox-seq.js'
import type { ScannedEvent } from '../../src/mailbox/mailbox-store.js'
import { Materializer } from '../../src/mailbox/materializer.js'
import { MemoryDispatchLog } from '../../src/mailbox/memory-dispatch-log.js'
import { StreamDispatchLog } from '../../src/mailbox/stream-dispatch-log.js'
import { lowestOf } from '../../src/mailbox/watermarks.js'
import { Proxy } from '../../../test/server/replication/harness.js'
import { Seeded, seeded, sized } from '../../../test/support/seeded.js'
import '../../../test/support/slow-setup.js'
import { startServer } from '../../../test/support/start-server.js'
import { tempDir } from '../../../test/support/temp-dir.js'
import { until } from '../../../test/support/until.js'
import { allBackends, MOVABLE_CLOCK, serverBackend } from './contract/harness.js'
import type { World } from './contract/harness.js'

const OPS = Number(process.env.MODEL_OPS ?? 250)
const USERS = Array.from({ length: 10 }, (_, i) => `user:${i}`)
const MOVING = new Set(USERS.filter((_, i) => i % 2 === 0).map(laneOf))
const KILLS = sized(2, 3)
const OLD = 7
const NEW = 8
const DAY_MS = 86_400_000

class Crash extends Error {}

interface Sent {
  readonly shard: number
  readonly dispatchId: string
  readonly users: readonly string[]
  readonly committedAtMs: number
  readonly sentAtMs: number
  /** Where it became whole. */
  wholeAt: MailboxSeq | undefined
}

interface Client {
  readonly user: string
  token: string
  readonly seen: Set<string>
  /** What it has from the source of truth. Events that outlived a later one come nevertheless. */
  readonly reloaded: Set<string>
  readonly usesGateway: boolean
  /** While it is online. `error` has ended the following, and is yet to be handled. */
  following?: { close(): void; token(): string; error?: unknown } | undefined
}

class Service {
  readonly sent: Sent[] = []
  readonly reader: MailboxReader
  readonly gateway: MailboxGateway
  /** Where clients have seen each message. */
  readonly sightings: [id: string, seq: MailboxSeq][] = []
  readonly clients: Client[] = []
  readonly counts = { crashes: 0, takeovers: 0, rebases: 0, rebuilds: 0, repeats: 0, truncations: 0, logs: 0, kills: 0 }
  readonly #signer = new CursorSigner([Buffer.alloc(32, 3)])
  readonly #owners = new Map<number, Materializer>()
  hasSplit = false
  mayCrash = true

  constructor(
    readonly w: World,
    readonly rng: Seeded,
    readonly log: MemoryDispatchLog | StreamDispatchLog,
  ) {
    this.reader = new MailboxReader(w.mailbox, this.#signer)
    this.gateway = this.reader.gateway()
  }

  async begin(): Promise<void> {
    for (const [i, user] of USERS.entries()) {
      this.clients.push({
        user,
        token: await this.reader.begin(user, OLD),
        seen: new Set(),
        reloaded: new Set(),
        usesGateway: i % 4 < 2,
      })
    }
  }

  shardOf(user: string): number {
    return this.hasSplit && MOVING.has(laneOf(user)) ? NEW : OLD
  }

  async produce(): Promise<void> {
    const count = this.rng.chance(0.6) ? 1 : this.rng.between(2, 5)
    const users = new Set(Array.from({ length: count }, () => this.rng.pick(USERS)))
    const committedAtMs = this.w.nowMs() + this.rng.between(-8, 2) * DAY_MS
    for (const shard of [OLD, NEW]) {
      const here = [...users].filter(user => this.shardOf(user) === shard)
      if (here.length === 0) continue
      const dispatchId = `d${this.sent.length}`
      const sent: Sent = { shard, dispatchId, users: here, committedAtMs, sentAtMs: this.w.nowMs(), wholeAt: undefined }
      this.sent.push(sent)
      await this.#append(sent)
      // The producer did not hear the answer and sends again.
      if (this.rng.chance(0.15)) await this.#append(sent)
    }
  }

  async #append(sent: Sent): Promise<void> {
    const { shard, dispatchId, users, committedAtMs } = sent
    const payload = Buffer.from(dispatchId)
    const recipients = users.map(user => ({ user, events: [{ ordinal: 0, messageId: dispatchId, payload }] }))
    await this.log.append({ partition: shard }, { dispatchId, committedAtMs, recipients })
  }

  /** The records of the shard's log, with their offsets. A request that was sent again after a kill is there twice. */
  async #logged(shard: number): Promise<[offset: number, sent: Sent][]> {
    const records = await this.log.read(shard, undefined, 1_000_000)
    return records.map(({ logOffset, dispatchId }) => [logOffset, this.sent[Number(dispatchId.slice(1))]])
  }

  async takeOver(shard: number): Promise<Materializer> {
    await this.#note(shard)
    const owner = new Materializer(this.w.mailbox, this.log, {
      shard,
      owner: `owner ${++this.counts.takeovers}`,
      clock: { nowMs: () => this.w.nowMs(), nowUs: () => 0, monotonicUs: () => 0 },
      batch: 4,
      chunk: 1,
      collectEvery: 7,
      onStep: () => {
        if (this.mayCrash && this.rng.chance(0.08)) throw new Crash()
      },
    })
    await owner.open()
    this.#owners.set(shard, owner)
    return owner
  }

  async step(shard: number): Promise<number> {
    const owner = this.#owners.get(shard) ?? (await this.takeOver(shard))
    try {
      return await owner.step()
    } catch (error) {
      if (!(error instanceof Crash)) throw error
      this.counts.crashes++
      await this.takeOver(shard)
      return 1
    } finally {
      await this.#note(shard)
    }
  }

  /** What has become whole since, and where; asked before the epoch changes. */
  async #note(shard: number): Promise<void> {
    const state = await this.w.mailbox.watermarks.read(shard).catch(() => undefined)
    const w = state && lowestOf(state.lanes)
    if (state === undefined || w === undefined) return
    for (const [offset, sent] of await this.#logged(shard)) {
      if (offset <= w) sent.wholeAt ??= mailboxSeq(state.epoch, offset)
    }
  }

  async drain(shard: number): Promise<void> {
    const { origin, next } = await this.log.bounds(shard)
    while (Math.max(this.#owners.get(shard)?.position ?? -1, origin - 1) < next - 1) await this.step(shard)
  }

  /** E3 or E4: the log is gone, the producers append again what they do not know to be whole, and some of the rest. */
  async newLog(shard: number): Promise<void> {
    if (!this.#owners.has(shard)) return
    await this.#note(shard)
    const old = new Set((await this.#logged(shard)).map(([, sent]) => sent))
    if (this.log instanceof MemoryDispatchLog) this.log.recreate(shard)
    else await this.w.client!.del(this.log.streamKey(shard), `${this.log.streamKey(shard)}:end`)
    await this.w.mailbox.registry.raise(shard, this.rng.pick(['E3', 'E4'] as const))
    this.counts.logs++
    await this.takeOver(shard)
    for (const sent of old) {
      // What was for users who have moved since was whole before they did.
      if (sent.users.some(user => this.shardOf(user) !== shard)) continue
      // A dispatch id is remembered for a day.
      const isRemembered = this.w.nowMs() - sent.sentAtMs < DAY_MS
      if (sent.wholeAt === undefined || (this.rng.chance(0.2) && isRemembered)) await this.#append(sent)
    }
  }

  async split(): Promise<void> {
    this.hasSplit = true
    await this.drain(OLD)
    const splitAtOffset = (this.#owners.get(OLD)?.position ?? -1) + 1
    const lanes = [...MOVING]
    await this.w.mailbox.registry.split({ oldShard: OLD, newShard: NEW, lanes, splitAtOffset })
    await this.takeOver(OLD)
    await this.takeOver(NEW)
  }

  async truncate(): Promise<void> {
    const user = this.rng.pick(USERS)
    const shard = this.shardOf(user)
    const state = await this.w.mailbox.watermarks.read(shard).catch(() => undefined)
    const w = state && lowestOf(state.lanes)
    if (state === undefined || w === undefined) return
    const before = mailboxSeq(state.epoch, this.rng.between(0, w))
    await this.w.mailbox.store.truncateBefore({ shard, user, epoch: state.epoch }, before)
    this.counts.truncations++
  }

  #see(client: Client, events: readonly ScannedEvent[]): void {
    for (const { messageId, seq } of events) {
      if (client.seen.has(messageId)) this.counts.repeats++
      client.seen.add(messageId)
      this.sightings.push([messageId, seq])
    }
  }

  /** Goes offline, and throws the error that has ended the following. */
  #leave(client: Client): void {
    const { following } = client
    if (following === undefined) return
    following.close()
    client.token = following.token()
    client.following = undefined
    if (following.error !== undefined) throw following.error
  }

  #follow(client: Client): void {
    const { close } = this.gateway.follow(client.user, client.token, {
      onEvents: (events, token) => {
        this.#see(client, events)
        following.token = token
        return events[0].seq % 3n === 0n ? new Promise(resolve => setImmediate(resolve)) : undefined
      },
      onError: error => (following.error = error),
    })
    const following: Client['following'] & {} = { close, token: () => client.token }
    client.following = following
  }

  /** One pull, or a client of the gateway comes online again; answers whether more may come. */
  async read(client: Client): Promise<boolean> {
    try {
      if (client.usesGateway) {
        this.#leave(client)
        this.#follow(client)
        return false
      }
      const { events, token, isCaughtUp } = await this.reader.pull(client.user, client.token, 3)
      this.#see(client, events)
      client.token = token
      return !isCaughtUp
    } catch (error) {
      if (error instanceof CursorRebased) {
        this.counts.rebases++
        client.token = error.newCursor
        return true
      }
      if (!(error instanceof CursorExpired)) throw error
      this.counts.rebuilds++
      const { shard } = this.#signer.verify(client.user, client.token)
      client.token = await this.reader.resume(client.user, shard, error.resumeAfter)
      const { knownGap = error.resumeAfter } = this.#signer.verify(client.user, client.token)
      // The source of truth gives it all that lies in this shard up to there; what lies behind must come by itself.
      for (const sent of this.sent) {
        const isThere = sent.shard === shard && sent.wholeAt !== undefined && sent.wholeAt <= knownGap
        if (isThere && sent.users.includes(client.user)) client.reloaded.add(sent.dispatchId)
      }
      return true
    }
  }
}

type Kill = () => Promise<void>

async function live(service: Service, w: World, rng: Seeded, kill?: Kill): Promise<void> {
  // A log on the server refuses times more than 30 days ahead of the real clock.
  let daysLeft = service.log instanceof StreamDispatchLog ? 25 : Infinity
  for (let op = 0; op < OPS; op++) {
    const die = rng.fraction()
    if (op === Math.floor(OPS / 2)) await service.split()
    if (kill !== undefined && op % Math.ceil(OPS / KILLS) === 20) {
      // The kill comes while these are under way. Its own wait for the server lets them go on for a moment.
      await Promise.all([service.produce().then(() => service.step(OLD)), service.read(service.clients[0]), kill()])
      service.counts.kills++
    }
    if (die < 0.4) await service.produce()
    else if (die < 0.66) await service.step(service.hasSplit && rng.chance(0.5) ? NEW : OLD)
    else if (die < 0.9) await service.read(rng.pick(service.clients))
    else if (die < 0.93) await service.takeOver(service.hasSplit && rng.chance(0.5) ? NEW : OLD)
    else if (die < 0.95) await service.newLog(service.hasSplit && rng.chance(0.5) ? NEW : OLD)
    else if (die < 0.98) await service.truncate()
    else if (daysLeft-- > 0) await w.advanceDays(1, rng.chance(0.5))
  }
}

async function check(t: Test, w: World, log: Service['log'], kill?: Kill): Promise<void> {
  const { seed } = seeded()
  t.comment(`SEED=${seed}`)
  const rng = new Seeded(seed)
  const service = new Service(w, rng, log)
  t.teardown(() => service.gateway.close())
  await service.begin()
  await live(service, w, rng, kill)
  service.mayCrash = false
  for (const shard of [OLD, NEW]) await service.drain(shard)
  for (const client of service.clients) {
    const { user, usesGateway } = client
    const known = () => new Set([...client.seen, ...client.reloaded])
    const owed = service.sent.filter(({ users }) => users.includes(user)).map(({ dispatchId }) => dispatchId)
    await until(`${user} has caught up`, async () => {
      // A client that is online must get the rest without following again.
      if (client.following === undefined || client.following.error !== undefined) while (await service.read(client));
      return !usesGateway || known().size >= owed.length
    })
    t.same([...known()].sort(), owed.sort(), `${user} has all its messages`)
  }
  const isEarly = ([id, seq]: [string, MailboxSeq]): boolean => service.sent[Number(id.slice(1))].wholeAt !== seq
  t.same(service.sightings.filter(isEarly), [], 'no event was seen above a watermark')
  t.equal(service.counts.repeats, 0, 'no second copy')
  t.equal(service.reader.mailboxSeqRegressionCount, 0, 'no step back')
  t.comment(JSON.stringify({ sent: service.sent.length, ...service.counts }))
  t.ok(service.counts.crashes > 0 && service.counts.rebases > 0 && service.counts.rebuilds > 0, 'it was eventful')
}

for (const backend of await allBackends(t)) {
  // A short run has each layout once.
  if (backend.name.startsWith('redis-server') && sized(true, false)) continue
  t.test(backend.name, async t => check(t, await backend.world(), new MemoryDispatchLog()))
}

t.test('Millrace with its commands and its own log, through kills', async t => {
  const dir = tempDir(t)
  let server = await startServer({ dir, ...MOVABLE_CLOCK })
  const proxy = await Proxy.start(t, server.port)
  const client = new Redis(proxy.port, '127.0.0.1', { maxRetriesPerRequest: null }).on('error', () => undefined)
  t.teardown(async () => {
    client.disconnect()
    await server.stop()
  })
  const w = await serverBackend('commands', client, 'commands').world()
  await check(t, w, new StreamDispatchLog(client, w.keys.prefix), async () => {
    await client.ping()
    proxy.target = undefined
    await server.kill9()
    server = await startServer({ dir, ...MOVABLE_CLOCK })
    proxy.cut(server.port)
  })
  t.match(await client.info('commandstats'), /cmdstat_mbdrain.*cmdstat_mbfollow|cmdstat_mbfollow.*cmdstat_mbdrain/s)
})
