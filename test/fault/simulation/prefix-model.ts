// Drives the streams of a prefix group, and predicts what its readers get. The order of turns need not survive a
// crash, so a read is a script that takes all that is ready and sorts it.

import assert from 'node:assert/strict'
import type { Seeded } from '../../support/seeded.js'
import { stepPending } from './clock-rule.js'
import type { ClockStep } from './clock-rule.js'
import { GroupModel } from './group-model.js'
import type { Entry } from './group-model.js'
import { ModelClient, pickWeighted } from './model-host.js'
import type { Model, ModelHost } from './model-host.js'

const KEYS = ['h:0', 'h:1', 'h:2', 'h:3']
const DRAIN_SECONDS_MAX = 60
const IDLE_SECONDS = 2
const READ_ALL = `local all = {}
while true do
  local reply = redis.call('XREADPREFIX', 'h:', 'g', 'ann', 'COUNT', 1)
  if not reply then break end
  for _, stream in ipairs(reply) do
    for _, entry in ipairs(stream[2]) do all[#all + 1] = stream[1] .. '/' .. entry[1] end
  end
end
table.sort(all)
return table.concat(all, ' ')`

const setting = (value: number): string => (value === Infinity ? 'NONE' : String(value))

interface StreamModel {
  readonly entries: Entry[]
  group: GroupModel
  /** Whole seconds for which it has had no entry and no pending entry. */
  idleSeconds: number
  /** A step of the clock may have restarted IDLETTL, depending on when the server noticed the idleness. */
  mayBeOlder?: boolean
}

export class PrefixModel implements Model {
  readonly #rng: Seeded
  readonly #host: ModelHost
  readonly #client: ModelClient
  readonly #streams = new Map<string, StreamModel>()
  /** By the key that they came from. */
  readonly #letters = new Map<string, Entry[]>(KEYS.map(key => [key, []]))
  #policy = { ackWait: 1000, maxDeliver: Infinity, maxPending: Infinity, backoff: 0, lookAhead: 0, orderBy: 'k' }
  #rank = 0

  constructor(rng: Seeded, host: ModelHost) {
    this.#rng = rng
    this.#host = host
    this.#client = new ModelClient(rng, host)
  }

  async start(): Promise<void> {
    await this.#add(KEYS[0])
    this.#policy.ackWait = this.#rng.pick([1000, 3000])
    await this.#configure()
    await this.#client.expect(`XPREFIXSET h: IDLETTL ${IDLE_SECONDS * 1000}`, 'OK')
    // Letters of different streams have no defined order, so each has its own target, under the prefix.
    for (const key of KEYS) await this.#client.expect(`XPREFIXSET ${key} GROUP g DEADLETTER ${key}:dead`, 'OK')
  }

  async step(): Promise<void> {
    const rng = this.#rng
    const [key, other] = [rng.pick(KEYS), rng.pick(KEYS)]
    const actions: [weight: number, () => Promise<void>][] = [
      [12, () => this.#add(key)],
      [8, () => this.#read()],
      [14, () => this.#finish(key)],
      [5, () => this.#passSecond()],
      [1, () => this.#configure()],
      [1, () => this.#reorder()],
      [1, () => this.#redrive()],
      [4, () => this.#empty(key)],
      [1, () => this.#delete(key)],
      [2, () => this.#rename(key, other)],
      [1, () => this.#restart(key)],
    ]
    await pickWeighted(rng, actions)()
    this.#collectLetters()
  }

  async clockStepped(step: ClockStep): Promise<void> {
    for (const stream of this.#streams.values()) {
      stream.mayBeOlder = stream.idleSeconds > 0
      stream.idleSeconds = 0
      for (const one of stream.group.pending) stepPending(step, one)
    }
    // The step may make the timer due that notices an idle stream, but a restart would set that timer anew.
    if ([...this.#streams.values()].some(({ entries }) => entries.length === 0)) await this.#host.pass(0)
    if ([...this.#streams.values()].some(isInDoubt)) await this.#passSecond()
  }

  async verify(): Promise<void> {
    const groups = Array.from(this.#streams.values(), ({ group }) => group)
    await this.#client.expect('XPREFIXLIST', [
      ['prefix', 'h:', 'groups', ['g']],
      ...KEYS.map(key => ['prefix', key, 'groups', ['g']]),
    ])
    for (const key of KEYS) await this.#client.expect(`XLEN ${key}:dead`, this.#letters.get(key)!.length)
    for (const key of KEYS) await this.#client.expect(`EXISTS ${key}`, Number(this.#streams.has(key)))
    for (const [key, { group }] of this.#streams) {
      const rows = group.pending.map(({ entry, owner, atMs, deliveries }) => {
        return [entry.id, owner, owner === '' ? -1 : this.#host.nowMs() - atMs, deliveries]
      })
      await this.#client.expect(`XPENDING ${key} g - + 100000`, rows)
      await this.#client.expectFields(`XCFGGET ${key} GROUP g`, group.counters)
    }
    const backlog = groups.reduce((sum, group) => sum + group.unread.length + group.pending.length, 0)
    const script = `local all = redis.call('XPREFIXGET', 'h:', 'GROUP', 'g')
      for i, name in ipairs(all) do if name == 'backlog' then return all[i + 1] end end`
    assert.equal(await this.#host.send([['EVAL', script, '0']]), `:${backlog}\r\n`)
  }

  async drain(): Promise<void> {
    await this.#host.fillDisk()
    const groups = Array.from(this.#streams.values(), ({ group }) => group)
    for (const group of groups) group.isDiskFull = true
    for (let seconds = 0; groups.some(group => group.unread.length + group.pending.length > 0); seconds++) {
      assert.ok(seconds < DRAIN_SECONDS_MAX, 'the streams do not drain')
      do {
        for (const [key, { group }] of this.#streams) {
          for (const one of group.pending.filter(({ state }) => state === 'flight')) {
            group.remove(one)
            await this.#client.expect(`XACK ${key} g ${one.entry.id}`, 1)
          }
        }
        await this.#read()
      } while (groups.some(group => group.pending.some(({ state }) => state === 'flight')))
      await this.#passSecond()
    }
    this.#collectLetters()
    await this.verify()
    this.#host.note('drained on a full disk')
  }

  #newGroup(entries: Entry[]): GroupModel {
    return Object.assign(new GroupModel('g', () => entries, this.#host.note), this.#policy)
  }

  #configure(): Promise<void> {
    const rng = this.#rng
    const { ackWait } = this.#policy
    const [maxDeliver, maxPending] = [rng.pick([1, 2, 3, Infinity]), rng.pick([1, 1, 3, Infinity])]
    const [backoff, lookAhead] = [rng.pick([0, 1000, 2000]), rng.pick([0, 0, 100_000])]
    this.#policy = { ...this.#policy, maxDeliver, maxPending, backoff, lookAhead }
    for (const { group } of this.#streams.values()) {
      group.setOrder(lookAhead)
      Object.assign(group, this.#policy)
    }
    const retries = `ACKWAIT ${ackWait} MAXDELIVER ${setting(maxDeliver)} BACKOFF ${backoff} ${backoff}`
    const flow = `MAXPENDING ${setting(maxPending)} ORDERBY ${lookAhead > 0 ? this.#policy.orderBy : 'NONE'}`
    // The timers give pending entries their new routes.
    return this.#client.expect(`XPREFIXSET h: GROUP g ${retries} ${flow}`, 'OK').then(() => this.#host.pass(0))
  }

  /** Only streams with pending entries are adopted for this. */
  async #reorder(): Promise<void> {
    const { lookAhead } = this.#policy
    if (lookAhead === 0) return
    const orderBy = (this.#policy.orderBy = this.#policy.orderBy === 'k' ? 'j' : 'k')
    for (const { group } of this.#streams.values()) group.setOrder(lookAhead, orderBy)
    await this.#client.expect(`XPREFIXSET h: GROUP g ORDERBY ${orderBy}`, 'OK')
    await this.#host.pass(0)
    this.#host.note('reordered')
  }

  /** Creates it if necessary. The caller gives it something to do. */
  #activeStream(key: string): StreamModel {
    const entries: Entry[] = []
    const stream = this.#streams.get(key) ?? { entries, group: this.#newGroup(entries), idleSeconds: 0 }
    stream.idleSeconds = 0
    this.#streams.set(key, stream)
    return stream
  }

  #add(key: string): Promise<void> {
    const rank = ++this.#rank
    const words = [
      'k',
      this.#rng.pick(['a', 'b']),
      'j',
      this.#rng.pick(['a', 'b']),
      'body',
      'x'.repeat(this.#rng.pick([1, 1, 900])),
    ]
    this.#activeStream(key).entries.push({ id: `${rank}-0`, rank, words })
    return this.#client.expect(`XADD ${key} ${rank}-0 ${words.join(' ')}`, `${rank}-0`)
  }

  async #read(): Promise<void> {
    const expected: string[] = []
    for (const [key, { group }] of this.#streams) {
      for (let batch; (batch = group.read('ann', 1, this.#host.nowMs())).length > 0;) {
        expected.push(`${key}/${batch[0].id}`)
      }
    }
    const text = expected.sort().join(' ')
    assert.equal(await this.#host.send([['EVAL', READ_ALL, '0']]), `$${text.length}\r\n${text}\r\n`)
  }

  async #finish(key: string): Promise<void> {
    const rng = this.#rng
    const group = this.#streams.get(key)?.group
    const one = rng.pick(group?.pending.filter(({ state }) => state !== 'new') ?? [])
    if (group === undefined || one === undefined) return
    if (rng.chance(0.6)) {
      group.remove(one)
      return this.#client.expect(`XACK ${key} g ${one.entry.id}`, 1)
    }
    const mode = rng.pick(['FAIL', 'FAIL', 'FATAL'])
    group.count('nacked')
    group.fail(one, mode === 'FATAL' ? 'fatal' : 'nack', this.#host.nowMs(), group.backoff)
    await this.#client.expect(`XNACK ${key} g ${mode} IDS 1 ${one.entry.id}`, 1)
  }

  /** A letter stays while its entry is pending. */
  async #redrive(): Promise<void> {
    let moved = 0
    for (const [key, letters] of this.#letters) {
      for (const entry of letters.splice(0)) {
        if (this.#streams.get(key)?.group.pending.some(one => one.entry === entry)) letters.push(entry)
        else {
          if (!this.#streams.has(key)) this.#host.note('redriven to a deleted stream')
          this.#activeStream(key).group.takeBack(entry)
          moved++
        }
      }
    }
    await this.#client.expect('XREDRIVEPREFIX h: g', moved)
  }

  /** Finishes and removes all its entries. */
  async #empty(key: string): Promise<void> {
    const stream = this.#streams.get(key)
    if (stream === undefined || stream.group.unread.length > 0) return
    for (const one of stream.group.pending) {
      stream.group.remove(one)
      await this.#client.expect(`XACK ${key} g ${one.entry.id}`, 1)
    }
    await this.#client.expect(`XTRIM ${key} MAXLEN 0`, stream.entries.splice(0).length)
  }

  #delete(key: string): Promise<void> {
    return this.#client.expect(`DEL ${key}`, Number(this.#streams.delete(key)))
  }

  async #rename(from: string, to: string): Promise<void> {
    const stream = this.#streams.get(from)
    if (stream === undefined) return
    this.#streams.delete(from)
    this.#streams.set(to, stream)
    this.#host.note('renamed')
    if (from === to || this.#rng.chance(0.5)) return this.#client.expect(`RENAME ${from} ${to}`, 'OK')
    await this.#client.expect(`COPY ${from} ${to} REPLACE`, 1)
    await this.#client.expect(`DEL ${from}`, 1)
  }

  /** The group comes back, and has read nothing. */
  async #restart(key: string): Promise<void> {
    const stream = this.#streams.get(key)
    // The new group's counters may start the time of IDLETTL over, or not.
    if (stream === undefined || stream.entries.length === 0) return
    // The model has no entry that is both redriven and unread, which a read passes over.
    if ([...this.#letters.values()].flat().some(entry => stream.entries.includes(entry))) return
    stream.group = this.#newGroup(stream.entries)
    await this.#client.expect(`XGROUP DESTROY ${key} g`, 1)
  }

  /**
   * A server notices idleness at some time within the first second, which depends on the stream's form. So time goes on
   * while a stream may be either there or gone.
   */
  async #passSecond(): Promise<void> {
    do {
      await this.#host.pass(999)
      await this.#host.pass(1)
      for (const [key, stream] of this.#streams) {
        const isIdle = stream.entries.length + stream.group.pending.length === 0
        stream.group.expire(this.#host.nowMs(), this.#host.uptimeMs())
        if (isIdle) stream.idleSeconds++
        else stream.mayBeOlder = false
        if (isIdle && !isInDoubt(stream)) await this.#checkIdle(key, stream)
      }
      this.#collectLetters()
    } while ([...this.#streams.values()].some(isInDoubt))
  }

  async #checkIdle(key: string, { idleSeconds }: StreamModel): Promise<void> {
    const exists = (await this.#client.call(`EXISTS ${key}`)) === 1
    assert.equal(exists, idleSeconds < IDLE_SECONDS, `${key} exists`)
    if (exists) return
    this.#streams.delete(key)
    this.#host.note('deleted when idle')
  }

  #collectLetters(): void {
    for (const [key, { group }] of this.#streams) {
      this.#letters.get(key)!.push(...group.letters.splice(0).map(({ entry }) => entry))
    }
  }
}

function isInDoubt({ idleSeconds, mayBeOlder }: StreamModel): boolean {
  return idleSeconds === IDLE_SECONDS || (mayBeOlder === true && idleSeconds < IDLE_SECONDS)
}
