// Compares one key on two servers, a page at a time.

import { isDeepStrictEqual } from 'node:util'
import { compareFacts } from './verify-facts.js'
import { PAGE, shown } from './verify-pair.js'
import type { Checks, Finding, Reply, ServerPair, Tolerance } from './verify-pair.js'
import { compareStreams } from './verify-stream.js'

const STRING_PAGE_BYTES = 256 * 1024
/** For unequal clocks, and for servers before 7.0, which report only the time left. */
const TTL_TOLERANCE_MS = 2000
/** The key changed during the comparison, or cannot be read. */
const KEY_ERROR = /: (WRONGTYPE|NOGROUP|NOJOBS|CORRUPT|ERR no such key)/

const BY_TYPE = new Map<string, [lengthCommand: string, (pair: ServerPair, key: string, length: number) => Checks]>([
  ['string', ['STRLEN', compareStrings]],
  ['list', ['LLEN', compareLists]],
  ['set', ['SCARD', compareSets]],
  ['zset', ['ZCARD', compareSortedSets]],
  ['hash', ['HLEN', compareHashes]],
])

export async function* compareKey(pair: ServerPair, key: string, tolerance: Tolerance): Checks {
  try {
    for await (const finding of compareParts(pair, key, tolerance)) {
      // A replica hides an expired key by its own clock, even if a write that extends it is on the way.
      const isFinal = finding !== undefined && !finding.changing && !finding.minor && finding.flag === undefined
      const ttl = pair.isLive && isFinal ? await pair.call<number>(pair.primary, ['PTTL', key]) : -1
      if (ttl >= 0 && ttl < TTL_TOLERANCE_MS) return yield { what: 'the key, which is about to expire', changing: true }
      yield finding
    }
  } catch (error) {
    const { message } = error as Error
    if (!KEY_ERROR.test(message)) throw error
    const changing = pair.isLive && !message.includes(': CORRUPT')
    yield { what: changing ? `the rest (${message})` : message, changing }
  }
}

async function* compareParts(pair: ServerPair, key: string, tolerance: Tolerance): Checks {
  const read = (side: number): Promise<[string, number | undefined]> =>
    Promise.all([pair.call<string>(side, ['TYPE', key]), pair.callIfKnown<number>(side, ['PEXPIRETIME', key])])
  let heads: [string, number | undefined][] = await Promise.all([read(0), read(1)])
  if (!isDeepStrictEqual(heads[0], heads[1])) {
    heads = yield* compareFacts(pair, read, ([type, expiry = null]) => {
      const facts = [
        { what: 'the type', value: type, optional: true },
        { what: 'the expiry', value: expiry, optional: true },
      ]
      return type === 'none' ? [] : [{ what: '' }, ...facts]
    })
  }
  const [[type, expiry], [otherType, otherExpiry]] = heads
  if (type !== otherType) return yield { what: '', changing: true }
  if (type === 'none') return
  if (expiry === undefined || otherExpiry === undefined) {
    const [a, b] = await pair.both<number>(['PTTL', key])
    if (a < 0 || b < 0 || Math.abs(a - b) > TTL_TOLERANCE_MS) yield pair.differs('the TTL', [a, b])
  }
  if (type === 'stream') return yield* compareStreams(pair, key, tolerance)
  const [lengthCommand, compare] = BY_TYPE.get(type) ?? []
  if (compare === undefined) return yield { what: `values of type ${shown(type)} cannot be compared` }
  const lengths = yield* compareFacts(
    pair,
    side => pair.call<number>(side, [lengthCommand!, key]),
    value => [{ what: 'the length', value }],
  )
  yield* compare(pair, key, Math.max(lengths[0], lengths[1]))
}

async function* compareStrings(pair: ServerPair, key: string, length: number): Checks {
  for (let from = 0; from < length; from += STRING_PAGE_BYTES) {
    const describe = (pages: Reply[]): Finding | undefined => {
      const [a, b] = pages as string[]
      let at = 0
      while (a[at] === b[at]) at++
      return pair.differs(`the value from byte ${from + at}`, [a.slice(at), b.slice(at)])
    }
    yield* compareFacts(
      pair,
      side => pair.call<string>(side, ['GETRANGE', key, from, from + STRING_PAGE_BYTES - 1]),
      // Bytes 8 to 15 of a HyperLogLog cache its count, and change when it is read.
      page => [{ what: 'the value', value: from ? page : page.replace(/^(HYLL.\0{3}).{8}/s, '$1--------'), describe }],
    )
  }
}

function compareLists(pair: ServerPair, key: string, length: number): Checks {
  return compareByRank(pair, length, 'element', (side, from, to) => pair.call(side, ['LRANGE', key, from, to]))
}

function compareSortedSets(pair: ServerPair, key: string, length: number): Checks {
  // Versions print the same score differently, and some encodings keep the sign of zero.
  const score = (text: string): number => Number(String(text).replace(/inf$/, 'Infinity')) + 0
  return compareByRank(pair, length, 'rank', async (side, from, to) => {
    const words = (await pair.call<string[]>(side, ['ZRANGE', key, from, to, 'WITHSCORES'])).flat()
    return words.flatMap((member, i) => (i % 2 === 0 ? [[member, score(words[i + 1])]] : []))
  })
}

/** Pages overlap by one element, which shows whether a write has moved elements past the walk. */
async function* compareByRank(
  pair: ServerPair,
  length: number,
  name: string,
  read: (side: number, from: number, to: number) => Promise<Reply[]>,
): Checks {
  let shared: Reply | undefined
  for (let from = 0; from < length; from += PAGE) {
    const pages = yield* compareFacts(
      pair,
      side => read(side, from, from + PAGE),
      page => page.map((value, i) => ({ what: `${name} ${from + i}`, value })),
    )
    const page = pages[pair.primary]
    if (pair.isLive && from > 0 && !isDeepStrictEqual(page[0], shared)) yield { what: 'the order', changing: true }
    shared = page[PAGE]
  }
}

async function* compareSets(pair: ServerPair, key: string): Checks {
  for await (const members of pair.scan(0, ['SSCAN', key])) {
    yield* compareFacts(
      pair,
      side => Promise.all(members.map(member => pair.call(side, ['SISMEMBER', key, member]))),
      found => members.flatMap((id, i) => (found[i] === 0 ? [] : [{ id, what: `member ${shown(id)}` }])),
    )
  }
}

async function* compareHashes(pair: ServerPair, key: string): Checks {
  for await (const items of pair.scan(0, ['HSCAN', key])) {
    const fields = items.filter((_, i) => i % 2 === 0)
    yield* compareFacts(
      pair,
      side =>
        Promise.all([
          pair.call<Reply[]>(side, ['HMGET', key, ...fields]),
          pair.callIfKnown<number[]>(side, ['HPEXPIRETIME', key, 'FIELDS', fields.length, ...fields]),
        ]),
      ([values, times]) =>
        fields.flatMap((field, i) => [
          { id: `value ${i}`, what: `field ${shown(field)}`, value: values[i] },
          { id: `expiry ${i}`, what: `the expiry of field ${shown(field)}`, value: Math.max(times?.[i] ?? -1, -1) },
        ]),
    )
  }
}
