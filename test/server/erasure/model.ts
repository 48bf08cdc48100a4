// Writes random markers in every stored form, and removes some of them in every way. Each story takes a step in each
// round and the stories begin in different rounds, so checkpoints fall at all points of them.

import type { RespClient } from '../../support/resp-client.js'
import type { Seeded } from '../../support/seeded.js'
import { until } from '../../support/until.js'
import { newMarker } from './search.js'

/** A command that is repeated in each round, until its reply matches. */
export type Wait = { readonly command: string; readonly reply: RegExp }
/** Yields the commands of each step. */
export type Story = (model: Model, key: string) => Generator<string[] | Wait, void, undefined>

export const times = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i))
const WORDS = 'the quick brown fox jumps over a lazy dog and then it sleeps'.split(' ')

export class Model {
  readonly live = new Set<string>()
  /** Each with its story. */
  readonly removed = new Map<string, string>()
  #story = ''

  constructor(readonly random: Seeded) {}

  kept(): string {
    const marker = newMarker(this.random)
    this.live.add(marker)
    return marker
  }

  doomed(): string {
    const marker = newMarker(this.random)
    this.removed.set(marker, this.#story)
    return marker
  }

  /** A marker in text that compresses. */
  text(isDoomed: boolean, words = 20): string {
    return `${isDoomed ? this.doomed() : this.kept()}_${times(words, () => this.random.pick(WORDS)).join('_')}`
  }

  /** Every reply must be a success. */
  async run(client: RespClient, all: Record<string, Story>, copies: number): Promise<void> {
    let stories = Object.entries(all).flatMap(([name, story]) =>
      times(copies, i => ({
        name,
        round: i,
        steps: story(this, `${name.replaceAll(' ', '-')}:${i}`),
        wait: undefined as Wait | undefined,
      })),
    )
    const hasCome = async ({ command, reply }: Wait): Promise<boolean> => reply.test((await client.lines([command]))[0])
    for (let round = 0; stories.length > 0; round++) {
      if (stories.every(({ wait }) => wait !== undefined)) {
        const [{ name, wait }] = stories
        await until(`${name}: ${wait!.command}`, () => hasCome(wait!))
        stories[0].wait = undefined
      }
      for (const story of stories.filter(one => one.round <= round)) {
        if (story.wait !== undefined && !(await hasCome(story.wait))) continue
        this.#story = story.name
        const step = story.steps.next().value
        story.wait = Array.isArray(step) ? undefined : (step ?? undefined)
        if (step === undefined) stories = stories.filter(one => one !== story)
        const error = Array.isArray(step) && (await client.lines(step)).find(reply => reply.startsWith('-'))
        if (error) throw new Error(`${story.name}: ${error}`)
      }
      if (round === 0 || this.random.chance(0.8)) await client.text('SAVE')
    }
  }
}

/** Adds the entries from `first` to `last`. */
export function entries(
  model: Model,
  key: string,
  first: number,
  last: number,
  isDoomed: (id: number) => boolean,
  words = 20,
) {
  return times(last - first + 1, i => `XADD ${key} ${first + i}-0 text ${model.text(isDoomed(first + i), words)}`)
}

/** A stream of `count` entries, which loses its first ones and one in the middle. */
const stream = (count: number, words: number, remove: (key: string, first: number) => string): Story =>
  function* (model, key) {
    const cut = model.random.between(2, count / 4)
    const middle = model.random.between(cut + 1, count - 1)
    const isDoomed = (id: number) => id < cut || id === middle
    yield entries(model, key, 1, count / 2, isDoomed, words)
    yield entries(model, key, count / 2 + 1, count, isDoomed, words)
    yield [`XDEL ${key} ${middle}-0`]
    yield [remove(key, cut)]
  }
const trim = (key: string, first: number) => `XTRIM ${key} MINID ${first}`
const deleteFirst = (key: string, first: number) => `XDEL ${key} ${times(first - 1, i => `${i + 1}-0`).join(' ')}`

/** A collection that loses a tenth of its members, among them the first. They come in pairs that share a marker. */
const members = (count: number, add: string, remove: string, suffix = ''): Story =>
  function* (model, key) {
    const all = times(count, i => (i === 0 || model.random.chance(0.1) ? model.doomed() : model.kept()))
    const doomed = all.filter(marker => !model.live.has(marker))
    const each = (markers: string[], command: string, rest = '') =>
      markers.flatMap(marker => ['a', 'b'].map(twin => `${command.replace('$', key)} ${marker}:${twin}${rest}`))
    yield each(all, add, suffix)
    yield each(doomed.slice(0, 3), remove)
    yield each(doomed.slice(3), remove)
  }

const hashValues = (count: number): Story =>
  function* (model, key) {
    yield times(count, i => `HSET ${key} f${i} ${model.text(i < 3)}`)
    yield [`HSET ${key} f0 ${model.text(true)}`]
    yield [`HSET ${key} f0 ${model.text(false)}`, `HDEL ${key} f1`]
    yield [`HPEXPIRE ${key} 1 FIELDS 1 f2`]
  }

const list = (count: number): Story =>
  function* (model, key) {
    yield times(count, i => `RPUSH ${key} ${model.text(i < 2 || i === 4 || i === count - 1)}`)
    yield [`LSET ${key} 4 ${model.text(false)}`, `LPOP ${key}`]
    yield [`LTRIM ${key} 1 -2`]
  }

const string = (words: number): Story =>
  function* (model, key) {
    yield [`SET ${key} ${model.text(true, words)}`, `SET ${key}:part ${model.text(true, words)}`]
    for (let i = 0; i < words / 2000; i++) yield [`APPEND ${key}:part ${model.text(false, words)}`]
    yield [`SET ${key} ${model.text(false, words)}`, `SETRANGE ${key}:part 0 ${model.kept()}`]
  }

/** Keys of all forms that are removed whole. */
const wholeKeys = (remove: (key: string) => string): Story =>
  function* (model) {
    const [small, chunked, paged, hash, row] = times(5, () => model.doomed())
    yield [
      ...entries(model, small, 1, 3, () => true),
      ...entries(model, chunked, 1, 40, () => true, 300),
      ...entries(model, paged, 1, 1100, () => true, 1),
      `XGROUP CREATE ${paged} ${model.doomed()} 0`,
      ...times(300, i => `HSET ${hash} f${i} ${model.text(true)}`),
      `SET ${row} ${model.text(true, 8000)}`,
    ]
    yield [small, chunked, paged, hash, row].map(remove)
  }

export const VALUE_STORIES: Record<string, Story> = {
  'packed stream': stream(12, 20, trim),
  'chunks trimmed': stream(80, 200, trim),
  'chunks deleted': stream(80, 200, deleteFirst),
  'pages trimmed': stream(1200, 8, trim),
  'pages deleted': stream(1200, 8, deleteFirst),
  'packed set': members(12, 'SADD $', 'SREM $'),
  'paged set': members(600, 'SADD $', 'SREM $'),
  'paged fields': members(400, 'HSET $', 'HDEL $', ' value'),
  'packed zset': members(12, 'ZADD $ 1', 'ZREM $'),
  'paged zset': members(900, 'ZADD $ 1', 'ZREM $'),
  'packed hash': hashValues(5),
  'paged hash': hashValues(400),
  'packed list': list(8),
  'paged list': list(600),
  'packed string': string(20),
  'long string': string(9000),
  deleted: wholeKeys(key => `DEL ${key}`),
  expired: wholeKeys(key => `PEXPIRE ${key} 1`),
  overwritten: wholeKeys(
    key => `EVAL "redis.call('SET', 'x', 1) redis.call('RENAME', KEYS[1], 'x') redis.call('SET', 'x', 1)" 1 ${key}`,
  ),
  *'promoted with a trimmed chunk'(model, key) {
    yield entries(model, key, 1, 60, id => id < 3, 200)
    yield [`XTRIM ${key} MINID 3`]
    yield entries(model, key, 61, 1100, () => false, 1)
  },
  *'renamed and copied'(model, key) {
    yield entries(model, key, 1, 60, id => id < 3, 200)
    yield [`XTRIM ${key} MINID 3`]
    yield [`COPY ${key} ${key}:copy`, `RENAME ${key} ${key}:new`]
  },
  *'stale members'(model, key) {
    yield times(1500, i => `ZADD ${key} ${i} ${i < 1100 ? model.doomed() : model.kept()}`)
    yield [`ZREMRANGEBYRANK ${key} 0 1099`]
  },
  *'field names'(model, key) {
    for (const count of [3, 1050]) {
      const first = count - (count % 100) + 1
      yield times(count, i => `XADD ${key}:${count} ${i + 1}-0 ${i + 1 === first ? model.doomed() : 'f'} v`)
      yield [`XDEL ${key}:${count} ${first}-0`]
    }
  },
  *'lazily freed'(model, key) {
    yield [...entries(model, key, 1, 5, () => true), ...times(250, () => `XGROUP CREATE ${key} ${model.doomed()} 0`)]
    yield [`UNLINK ${key}`]
  },
  *'consumers and groups'(model, key) {
    const [group, consumer] = [model.doomed(), model.doomed()]
    yield [
      ...entries(model, key, 1, 1000, () => false, 1),
      `XGROUP CREATE ${key} g 0`,
      `XGROUP CREATE ${key} ${group} 0`,
    ]
    yield [`XREADGROUP GROUP g ${consumer} COUNT 5 STREAMS ${key} >`, `XCFGSET ${key} GROUP ${group} ACKWAIT 9000000`]
    yield [`XGROUP DELCONSUMER ${key} g ${consumer}`, `XGROUP DESTROY ${key} ${group}`]
  },
  *scheduled(model, key) {
    const names = times(300, i => (i % 50 === 0 ? model.doomed() : model.kept()))
    yield names.map(name => `XSCHEDULE ${key} NAME ${name} IN 9000000 text ${model.text(!model.live.has(name))}`)
    yield names.flatMap(name => (model.live.has(name) ? [] : `XUNSCHEDULE ${key} NAME ${name}`))
  },
  *jobs(model, key) {
    const ids = times(200, i => (i % 50 === 0 ? model.doomed() : model.kept()))
    yield [`XCFGSET ${key} QUEUE GROUP g`, `XJOBSET ${key} g id`]
    yield ids.map(id => `XJOBADD ${key} 0 id ${id} text ${model.text(!model.live.has(id))}`)
    yield [`XJOBREMOVE ${key} IDS 4 ${ids.filter(id => !model.live.has(id)).join(' ')}`]
  },
  *'keys in branches'(model) {
    // A queue is never packed, and few such names fit a leaf of the directory. The longest are stored as digests.
    const names = times(200, i => `${i % 2 === 0 ? model.doomed() : model.kept()}${'x'.repeat(i < 4 ? 1100 : 400)}`)
    yield names.map(name => `XCFGSET ${name} QUEUE`)
    yield names.flatMap((name, i) => (i % 2 === 0 ? `DEL ${name}` : []))
  },
  *'under a prefix'(model, key) {
    const names = times(200, i => `${key}:${i % 10 === 0 ? model.doomed() : model.kept()}`)
    yield [
      `XPREFIXSET ${key}: MAXAGE 9000000`,
      `XPREFIXSET ${key}: GROUP g`,
      ...names.map(name => `XADD ${name} * f v`),
    ]
    yield names.flatMap((name, i) => (i % 10 === 0 ? `DEL ${name}` : []))
  },
  *flushed(model, key) {
    const select = `SELECT ${1 + Number(key.split(':')[1])}`
    const names = times(5, () => model.doomed())
    const fill = (name: string) => [...entries(model, name, 1, 3, () => true), `XSCHEDULE ${name} IN 9000000 f v`]
    yield [select, ...names.flatMap(fill), ...entries(model, names[0], 4, 1100, () => true, 1), 'SELECT 0']
    yield [select, 'FLUSHDB ASYNC', 'SELECT 0']
  },
}
