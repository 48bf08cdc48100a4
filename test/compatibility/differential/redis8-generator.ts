// Seeded random commands on two streams, with everything that streams have in Redis 8.8, now and then spoilt.
//
// No reply depends on a clock but for idle times: the streams are ahead of it, so that '*' counts on, and what is idle
// for long was given a delivery time of its own.

import type { Seeded } from '../../support/seeded.js'
import type { Argument, Command } from './generator.js'

const AHEAD_MS = 9_000_000_000_000
const LONG_MS = 1_000_000
const STREAMS = ['a', 'b']
const GROUPS = ['g', 'h', 'i']
const POLICIES = ['KEEPREF', 'DELREF', 'ACKED']
/** IDs are drawn from the last so many. */
const WINDOW = 14
const ODD = ['', 'x', '-1', '1.5', '2147483648', '9223372036854775808', 'IDS', 'FORCE', 'IDMP', 'LIMIT', ...POLICIES]

/** What the commands count on. */
export const SET_UP: readonly Command[] = [
  ['SET', 'plain', 'v'],
  ...STREAMS.flatMap(key => [
    ['XGROUP', 'CREATE', key, 'g', 0, 'MKSTREAM'],
    ['XSETID', key, `${AHEAD_MS}-0`],
    ['XCFGSET', key, 'IDMP-DURATION', 80_000, 'IDMP-MAXSIZE', 3],
  ]),
]

export function redis8Commands(rng: Seeded, count: number): Command[] {
  const draw = new Draw(rng)
  return Array.from({ length: count }, () => draw.command())
}

class Draw {
  key = 'a'
  /** By key, about the sequence number of the last entry. */
  readonly #added = new Map<string, number>()
  #deliveries = 0
  constructor(readonly rng: Seeded) {}

  command(): Command {
    const { rng } = this
    this.key = rng.pick(rng.chance(0.96) ? STREAMS : ['plain', 'missing'])
    if (rng.chance(0.45)) return rng.pick(OLDER)(this)
    const command = rng.pick(NEWER)(this)
    // A stream that XADD made would take its IDs from the clock.
    if (command[0] === 'XADD' && this.key === 'missing') return command.toSpliced(2, 0, 'NOMKSTREAM')
    if (!rng.chance(0.15)) return command
    const at = rng.between(2, command[0] === 'XREADGROUP' ? command.indexOf('STREAMS') : command.length)
    return command.toSpliced(at, rng.below(2), ...this.maybe(0.7, rng.pick(ODD)))
  }

  maybe(probability: number, ...words: Argument[]): Argument[] {
    return this.rng.chance(probability) ? words : []
  }
  group(): string {
    return this.rng.chance(0.5) ? 'g' : this.rng.pick(GROUPS)
  }
  name(): string {
    return this.rng.pick(['c', 'd', 'e\0\xff'])
  }
  star(): string {
    this.#added.set(this.key, (this.#added.get(this.key) ?? 0) + 0.8)
    return '*'
  }
  id(): string {
    return `${AHEAD_MS}-${Math.max(0, Math.round(this.#added.get(this.key) ?? 0) + 2 - this.rng.below(WINDOW))}`
  }
  ids(): Argument[] {
    const ids = Array.from({ length: this.rng.between(1, 4) }, () => this.id())
    return ['IDS', ids.length, ...ids]
  }
  policy(): Argument[] {
    return this.maybe(0.8, this.rng.pick(POLICIES))
  }
  trim(): Argument[] {
    const { rng } = this
    const [by, bound] = rng.chance(0.5) ? ['MAXLEN', rng.below(WINDOW)] : ['MINID', this.id()]
    return rng.chance(0.5) ? [by, bound] : [by, '~', bound, ...this.maybe(0.4, 'LIMIT', rng.below(8))]
  }
  idempotence(): Argument[] {
    return this.rng.chance(0.5) ? ['IDMPAUTO', this.name()] : ['IDMP', this.name(), this.rng.below(8)]
  }
  fields(): Argument[] {
    return ['f', this.rng.below(3), ...this.maybe(0.3, this.rng.pick(['f', 'n']), this.rng.below(3))]
  }
  /** Long ago, and that of no other delivery. */
  deliveredMs(): number {
    return this.rng.between(1, 9) * LONG_MS + this.#deliveries++
  }
  anyOrder(...clauses: Argument[][]): Argument[] {
    const words: Argument[] = []
    while (clauses.length > 0) words.push(...clauses.splice(this.rng.below(clauses.length), 1)[0])
    return words
  }
}

type Make = (d: Draw) => Command

const add: Make = d => {
  const options = d.anyOrder(d.policy(), d.maybe(0.15, ...d.trim()), d.maybe(0.4, ...d.idempotence()))
  return ['XADD', d.key, ...options, d.star(), ...d.fields()]
}

const read: Make = d => {
  const count = d.maybe(0.7, 'COUNT', d.rng.between(1, 5))
  const options = d.anyOrder(count, d.maybe(0.6, 'CLAIM', LONG_MS), d.maybe(0.15, 'NOACK'))
  const keys = [d.key, ...d.maybe(0.2, 'b')]
  // Behind a stream whose history is read Redis forgets CLAIM (docs/reference/compatibility.md).
  const ids = keys.map((_, i) => (i < keys.length - 1 || d.rng.chance(0.8) ? '>' : d.id()))
  return ['XREADGROUP', 'GROUP', d.group(), d.name(), ...options, 'STREAMS', ...keys, ...ids]
}

const NEWER: readonly Make[] = [
  ...Array<Make>(7).fill(add),
  ...Array<Make>(3).fill(read),
  d => ['XTRIM', d.key, ...d.anyOrder(d.trim(), d.policy())],
  d => ['XDELEX', d.key, ...d.anyOrder(d.policy(), d.ids())],
  d => ['XACKDEL', d.key, d.group(), ...d.anyOrder(d.policy(), d.ids())],
  d => {
    const options = d.anyOrder(d.ids(), d.maybe(0.3, 'FORCE'), d.maybe(0.3, 'RETRYCOUNT', d.rng.below(5)))
    return ['XNACK', d.key, d.group(), d.rng.pick(['SILENT', 'FAIL', 'FATAL']), ...options]
  },
  d =>
    d.rng.chance(0.3)
      ? ['XCFGSET', d.key, ...d.maybe(0.5, 'IDMP-DURATION', 80_000), 'IDMP-MAXSIZE', d.rng.below(5)]
      : ['XIDMPRECORD', d.key, d.name(), d.rng.below(8), d.id()],
]

/** Never spoilt: their errors are those of Redis 7.0. */
const OLDER: readonly Make[] = [
  d => ['XACK', d.key, d.group(), d.id(), d.id(), d.id()],
  d => ['XDEL', d.key, d.id()],
  d => ['XCLAIM', d.key, d.group(), d.name(), 0, d.id(), 'TIME', d.deliveredMs(), ...d.maybe(0.3, 'FORCE')],
  d => ['XCLAIM', d.key, d.group(), d.name(), LONG_MS, d.id(), d.id(), ...d.maybe(0.5, 'JUSTID')],
  d => ['XAUTOCLAIM', d.key, d.group(), d.name(), LONG_MS, d.id(), 'COUNT', 2, ...d.maybe(0.5, 'JUSTID')],
  d => ['XPENDING', d.key, d.group()],
  d => ['XPENDING', d.key, d.group(), ...d.maybe(0.5, 'IDLE', LONG_MS), '-', '+', 50, ...d.maybe(0.3, d.name())],
  d => ['XREAD', 'STREAMS', d.key, d.rng.pick(['+', d.id()])],
  d => ['XINFO', 'STREAM', d.key, ...d.maybe(0.8, 'FULL', 'COUNT', 0)],
  d => (d.rng.chance(0.5) ? ['XINFO', 'GROUPS', d.key] : ['XINFO', 'CONSUMERS', d.key, d.group()]),
  d =>
    d.rng.pick([
      ['XGROUP', 'CREATE', d.key, d.group(), d.id()],
      ['XGROUP', 'SETID', d.key, d.group(), d.id()],
      ['XGROUP', 'DELCONSUMER', d.key, d.group(), d.name()],
      ['XGROUP', 'DESTROY', d.key, d.rng.pick(GROUPS.slice(1))],
    ]),
]
