// Turns templates into commands. Each seed concentrates on a few families of commands and on few keys, so that
// commands meet the same values again and again.

import { createHash } from 'node:crypto'
import type { Seeded } from '../../support/seeded.js'
import { ADMINISTRATIVE, FAMILIES, KEYSPACE, MACROS, OCCASIONAL, SCRIPTS } from './templates.js'

export type Command = readonly string[]

export interface Surroundings {
  nowMs(): number
  /** Of a server that belongs to the simulation. */
  port(): number
}

const TYPES = ['stream', 'string', 'hash', 'list', 'set', 'zset']
const IDS_KEPT = 60
const MAILBOXES = [0, 0, 1, 2].map((n, i) =>
  i === 3 ? [`hash${n}`, `stream${n}`] : [`hash${n + 3}`, `stream${n + 3}`],
)

function parse(text: string): string[] {
  return text.split(/[;\n]/).flatMap(line => {
    const [, weight = '1', template] = /^(?:(\d+)x )?(.*)$/.exec(line.trim())!
    return template === '' ? [] : Array<string>(Number(weight)).fill(template)
  })
}

const SHARED = { keyspace: parse(KEYSPACE), occasional: parse(OCCASIONAL), administrative: parse(ADMINISTRATIVE) }

export class Workload {
  readonly #rng: Seeded
  readonly #world: Surroundings
  readonly #fills: string[]
  readonly #templates: string[]
  readonly #types: string[]
  /** Values grow to trees of several index blocks, and replies beyond what is written at once. */
  readonly #large: boolean
  /** Entry IDs that recent replies named, by key. */
  readonly #ids = new Map<string, string[]>()
  #key = ''
  #dump = { key: 'none', payload: '' }
  #functions = ''
  #mailbox = { offset: 0, daysAhead: 0, day: 0 }

  constructor(rng: Seeded, world: Surroundings) {
    this.#rng = rng
    this.#world = world
    const names = Array.from({ length: rng.between(1, 3) }, () => rng.pick([...TYPES, 'stream', 'group', 'group']))
    if (names.includes('group') && rng.chance(0.2)) names.push('crowd')
    if (names.includes('group') && rng.chance(0.5)) names.push('fair')
    if (names.includes('group') && rng.chance(0.4)) names.push('prefix')
    if (names.includes('stream') && names.includes('hash')) names.push('mailbox')
    if (names.includes('zset') && names.includes('hash')) names.push('messages')
    if (names.includes('fair') && names[1] !== 'group') names.push('jobs')
    this.#fills = names.map(name => FAMILIES[name].fill)
    this.#templates = names.flatMap(name => parse(FAMILIES[name].commands))
    this.#types = names.map(name => (TYPES.includes(name) ? name : 'stream'))
    this.#large = rng.chance(0.08)
  }

  fill(): Command[] {
    return this.expand(this.#rng.pick(this.#fills))
  }

  /** Commands for both servers. */
  next(): Command[] {
    const rng = this.#rng
    if (rng.chance(0.04)) return this.fill()
    if (rng.chance(0.03)) return this.expand(rng.pick(SHARED.occasional))
    if (rng.chance(0.15)) return this.expand(rng.pick(SHARED.keyspace))
    const draw = (): Command[] => this.expand(rng.pick(this.#templates))
    if (rng.chance(0.88)) return draw()
    // The reference can follow a random choice only when it sees the reply first.
    const batch = [...draw(), ...draw(), ...draw()].filter(([name]) => name !== 'SPOP')
    if (rng.chance(0.5)) return [['MULTI'], ...batch, ['EXEC']]
    return batch.map(command => ['EVAL', SCRIPTS.call, '0', ...command])
  }

  administrative(): Command[] {
    return this.expand(this.#rng.pick(SHARED.administrative))
  }

  /** Learns arguments for later commands. */
  observe(command: Command, reply: string): void {
    const payload = (): string => reply.slice(reply.indexOf('\n') + 1, -2)
    if (command[0] === 'DUMP' && /^\$\d/.test(reply)) this.#dump = { key: command[1], payload: payload() }
    if (command[0] === 'FUNCTION' && command[1] === 'DUMP') this.#functions = payload()
    const key = command.find(word => /^stream\d$/.test(word))
    if (key === undefined) return
    const ids = reply.slice(0, 4000).match(/\d{13}-\d+/g) ?? []
    this.#ids.set(key, [...ids.slice(0, IDS_KEPT / 3), ...(this.#ids.get(key) ?? [])].slice(0, IDS_KEPT))
  }

  expand(template: string): Command[] {
    return template.split(' & ').map(command => command.split(' ').flatMap(word => this.#word(word)))
  }

  #word(word: string): string[] {
    const rng = this.#rng
    if (/^[*#]./.test(word)) {
      const count = rng.between(1, rng.chance(0.1) ? 60 : 3)
      const words = Array.from({ length: count }, () => this.#word(word.slice(1))).flat()
      return word[0] === '#' ? [String(count), ...words] : words
    }
    const choice = rng.pick(word.split('|'))
    if (choice === '') return []
    return choice.split(',').flatMap(part => (/^\$./.test(part) ? this.#argument(part.slice(1)) : part))
  }

  #argument(name: string): string[] {
    if (name in MACROS) return this.#word(MACROS[name])
    if (TYPES.includes(name)) return [this.#pickKey(name)]
    if (name === 'mailbox') return this.#rng.pick(MAILBOXES)
    if (name === 'ahead') return ['AHEAD', String((this.#mailbox.daysAhead += this.#rng.chance(0.05) ? 1 : 0) * 86_400)]
    return [SCRIPTS[name] ?? String(this.#generators[name](this.#rng))]
  }

  #pickKey(type: string): string {
    const rng = this.#rng
    return (this.#key = `${rng.chance(0.005) ? rng.pick(TYPES) : type}${rng.pick([0, 0, 0, 1, 1, 2])}`)
  }

  #text(length: number): string {
    return ''.padEnd(length, this.#rng.below(2 ** 30).toString(36))
  }

  readonly #generators: Readonly<Record<string, (rng: Seeded) => string | number>> = {
    key: rng => this.#pickKey(rng.pick(this.#types)),
    same: () => this.#key,
    peer: rng => (rng.chance(0.03) ? 'long'.repeat(150) : `${this.#key.slice(0, -1)}${rng.below(3)}`),
    id: rng => rng.pick(this.#ids.get(this.#key) ?? []) ?? '1-1',
    member: rng => `m${rng.below(rng.chance(0.6) ? 8 : 300)}`,
    value: rng => this.#text(rng.below(rng.pick([8, 8, 8, 40, 100, 1500]))),
    blob: rng => this.#text(rng.below(this.#large ? 1_500_000 : rng.pick([3000, 3000, 400_000]))),
    offset: rng => rng.below(rng.pick([20, 5000, 400_000])),
    int: rng => rng.between(-20, 20),
    count: rng => rng.between(1, 12),
    many: rng => rng.between(1, rng.pick(this.#large ? [300, 3500] : [20, 60, 300])),
    score: rng => rng.between(-40, 400) / 4,
    soonMs: rng => this.#world.nowMs() + rng.between(-50, 3000),
    soonS: rng => Math.floor(this.#world.nowMs() / 1000) + rng.below(20),
    logOffset: rng => (rng.chance(0.7) ? ++this.#mailbox.offset : Math.max(this.#mailbox.offset - rng.below(9), 0)),
    day: rng => {
      const today = Math.floor(this.#world.nowMs() / 86_400_000) + this.#mailbox.daysAhead
      return (this.#mailbox.day = today + rng.pick([0, 0, 0, 0, 0, -1, 1, -4]))
    },
    sameDay: () => this.#mailbox.day,
    lanes: () => `\x01${'\x01'.repeat(6)}${'\0'.repeat(6)}${'\x01'.repeat(6)}`,
    port: () => this.#world.port(),
    dumped: () => this.#dump.key,
    dump: () => this.#dump.payload,
    functions: () => this.#functions,
    callSha: () => createHash('sha1').update(SCRIPTS.call).digest('hex'),
    library: rng => `#!lua name=lib
      local n = ${rng.below(1000)}
      redis.register_function('put', function(keys) return redis.call('SET', keys[1], n) end)
      redis.register_function{function_name = 'version', callback = function() return n end, flags = {'no-writes'}}`,
  }
}
