// The large values of the sweeps. Each has the key `s`.

import type { RespClient } from '../../support/resp-client.js'
import { repeat, SHAPES } from '../stream-costs/shapes.js'

export interface LargeValue {
  readonly name: string
  readonly type: 'stream' | 'string' | 'list' | 'set' | 'zset' | 'hash'
  /** Above what one step takes; and four times the smallest memory budget, or 100,000 parts. */
  readonly sizes: readonly [short: number, full: number]
  /** The entries, members or bytes that it has. */
  length(size: number): number
  fill(client: RespClient, size: number): Promise<unknown>
}

const ITEM_BYTES = 4096
const GIB_OF_ITEMS = 2 ** 30 / ITEM_BYTES
const ITEM = `(('v'):rep(${ITEM_BYTES}) .. i)`
const CHUNK_BYTES = 1 << 20

function collection(type: LargeValue['type'], add: string): LargeValue {
  return {
    name: type,
    type,
    sizes: [600, GIB_OF_ITEMS],
    length: size => size,
    fill: (client, size) => repeat(client, size, `call(${add})`, 500),
  }
}

function stream(name: string, sizes: LargeValue['sizes'], shapeName = name): LargeValue {
  const { length, fill } = SHAPES.find(shape => shape.name === shapeName)!
  return { name, type: 'stream', sizes, length, fill }
}

const FEW = 100

/** A stream whose first entries are pending in `g`, and then a line of Lua for each of its many parts. */
function withParts(name: string, line: string, batch = 1000): LargeValue {
  const few = stream(name, [0, 0], 'pending entries')
  return {
    ...few,
    sizes: [2600, 100_000],
    length: () => FEW,
    async fill(client, size) {
      await few.fill(client, FEW)
      await repeat(client, size, line, batch)
    },
  }
}

export const VALUES: readonly LargeValue[] = [
  {
    name: 'entries',
    type: 'stream',
    sizes: [5000, GIB_OF_ITEMS],
    length: size => size,
    async fill(client, size) {
      await client.text('XGROUP', 'CREATE', 's', 'g', 0, 'MKSTREAM')
      await repeat(client, size, `call('XADD', 's', i .. '-0', 'f', ${ITEM})`, 500)
      await repeat(client, size / 200, `call('XREADGROUP', 'GROUP', 'g', 'ann', 'COUNT', 100, 'STREAMS', 's', '>')`, 5)
    },
  },
  stream('pending entries', [40_000, 100_000]),
  withParts(
    'groups',
    `call('XGROUP', 'CREATE', 's', 'g' .. i, 0)
    call('XREADGROUP', 'GROUP', 'g' .. i, 'c', 'COUNT', 1, 'STREAMS', 's', '>')`,
  ),
  withParts(
    'groups with a policy',
    `local group = 'g' .. i
    call('XGROUP', 'CREATE', 's', group, '${FEW - 3}-0')
    call('XCFGSET', 's', 'GROUP', group, 'BACKOFF', 3600000, 3600000, i % 2 == 0 and 'FAIRBY' or 'ORDERBY', 'field')
    local id = call('XREADGROUP', 'GROUP', group, 'c', 'COUNT', 1, 'STREAMS', 's', '>')[1][2][1][1]
    call('XNACK', 's', group, 'FAIL', 'IDS', 1, id)`,
    200,
  ),
  withParts('consumers', `call('XGROUP', 'CREATECONSUMER', 's', 'g', 'c' .. i)`),
  withParts(
    'producers',
    `if i == 1 then call('XCFGSET', 's', 'IDMP-DURATION', 86400) end call('XIDMPRECORD', 's', 'p' .. i, 'a', '1-0')`,
  ),
  stream('jobs of tenants', [6000, 100_000]),
  {
    name: 'string',
    type: 'string',
    // No string is longer than 512 MiB by default.
    sizes: [6, 511],
    length: size => size * CHUNK_BYTES,
    fill: (client, size) => repeat(client, size, `call('APPEND', 's', ('v'):rep(${CHUNK_BYTES}))`, 2),
  },
  collection('list', `'RPUSH', 's', ${ITEM}`),
  collection('set', `'SADD', 's', ${ITEM}`),
  collection('zset', `'ZADD', 's', i, ${ITEM}`),
  collection('hash', `'HSET', 's', i, ${ITEM}`),
]
