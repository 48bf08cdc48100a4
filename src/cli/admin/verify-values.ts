// Compares one key on two servers, a page at a time.

import { PAGE, shown } from './verify-pair.js'
import type { Checks, ServerPair, Tolerance } from './verify-pair.js'
import { compareStreams } from './verify-stream.js'

const STRING_PAGE_BYTES = 256 * 1024
/** For servers before 7.0, which report only the time left. */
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
    const types = await pair.both<string>(['TYPE', key])
    yield pair.missing('', types[0] !== 'none', types[1] !== 'none') ?? pair.differs('the type', types)
    if (types[0] === 'none') return
    yield* compareExpiry(pair, key)
    if (types[0] === 'stream') return yield* compareStreams(pair, key, tolerance)
    const type = BY_TYPE.get(types[0])
    if (type === undefined) return yield { what: `values of type ${shown(types[0])} cannot be compared` }
    const lengths = await pair.both<number>([type[0], key])
    yield pair.differs('the length', lengths)
    yield* type[1](pair, key, lengths[0])
  } catch (error) {
    if (!KEY_ERROR.test((error as Error).message)) throw error
    yield { what: (error as Error).message }
  }
}

async function* compareExpiry(pair: ServerPair, key: string): Checks {
  const times = await pair.ifKnown<number>(['PEXPIRETIME', key])
  if (!times.includes(undefined)) return yield pair.differs('the expiry', times)
  const [a, b] = await pair.both<number>(['PTTL', key])
  if (a < 0 || b < 0 || Math.abs(a - b) > TTL_TOLERANCE_MS) yield pair.differs('the TTL', [a, b])
}

async function* compareStrings(pair: ServerPair, key: string, length: number): Checks {
  for (let from = 0; from < length; from += STRING_PAGE_BYTES) {
    const pages = await pair.both<string>(['GETRANGE', key, from, from + STRING_PAGE_BYTES - 1])
    // Bytes 8 to 15 of a HyperLogLog cache its count, and change when it is read.
    const [a, b] = pages.map(page => (from === 0 ? page.replace(/^(HYLL.\0{3}).{8}/s, '$1--------') : page))
    if (a === b) continue
    let at = 0
    while (a[at] === b[at]) at++
    yield pair.differs(`the value from byte ${from + at}`, [a.slice(at), b.slice(at)])
  }
}

async function* compareLists(pair: ServerPair, key: string, length: number): Checks {
  for (let from = 0; from < length; from += PAGE) {
    yield pair.listsDiffer(
      i => `element ${from + i}`,
      await pair.both<string[]>(['LRANGE', key, from, from + PAGE - 1]),
    )
  }
}

async function* compareSortedSets(pair: ServerPair, key: string, length: number): Checks {
  // Versions print the same score differently, and some encodings keep the sign of zero.
  const score = (text: string): number => Number(String(text).replace(/inf$/, 'Infinity')) + 0
  for (let from = 0; from < length; from += PAGE) {
    const pages = await pair.both<string[]>(['ZRANGE', key, from, from + PAGE - 1, 'WITHSCORES'])
    const lists = pages.map(page => page.flat().map((word, i) => (i % 2 === 0 ? word : score(word))))
    yield pair.listsDiffer(i => `the ${i % 2 === 0 ? 'member' : 'score'} at rank ${from + (i >> 1)}`, lists)
  }
}

async function* compareSets(pair: ServerPair, key: string): Checks {
  for await (const members of pair.scan(0, ['SSCAN', key])) {
    const found = await Promise.all(members.map(member => pair.call(1, ['SISMEMBER', key, member])))
    if (found.includes(0)) yield pair.missing(`member ${shown(members[found.indexOf(0)])}`, true, false)
  }
}

async function* compareHashes(pair: ServerPair, key: string): Checks {
  for await (const items of pair.scan(0, ['HSCAN', key])) {
    const [fields, values] = [0, 1].map(parity => items.filter((_, i) => i % 2 === parity))
    yield pair.listsDiffer(
      i => `field ${shown(fields[i])}`,
      [values, await pair.call<string[]>(1, ['HMGET', key, ...fields])],
    )
    const times = await pair.ifKnown<number[]>(['HPEXPIRETIME', key, 'FIELDS', fields.length, ...fields])
    yield pair.listsDiffer(
      i => `the expiry of field ${shown(fields[i])}`,
      times.map(list => list ?? fields.map(() => -1)),
    )
  }
}
