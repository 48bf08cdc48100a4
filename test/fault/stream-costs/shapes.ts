// The streams of the sweep. Each has the key `s`, the IDs 1-0 to `length`-0, and the group `g`.

import type { RespClient } from '../../support/resp-client.js'

export interface Shape {
  readonly name: string
  /** The smaller of its two sizes. */
  readonly size: number
  /** The number of entries that were added. */
  length(size: number): number
  fill(client: RespClient, size: number): Promise<void>
  /** How many clients wait for new entries of other streams, each for ten keys. */
  readers?(size: number): number
}

const BATCH = 5000
const FEW = 100
const SMALL_PER_LARGE = 20

/** Runs a line of Lua for each i from 1 to `count`. */
export async function repeat(client: RespClient, count: number, line: string, batch = BATCH): Promise<void> {
  const script = `local call = redis.call for i = tonumber(ARGV[1]), tonumber(ARGV[2]) do ${line} end`
  for (let from = 1; from <= count; from += batch)
    await must(client.text('EVAL', script, 0, from, Math.min(count, from + batch - 1)))
}

async function must(reply: Promise<string>): Promise<void> {
  if ((await reply).startsWith('-')) throw new Error(await reply)
}

async function add(client: RespClient, count: number, bytes = 10): Promise<void> {
  await must(client.text('XGROUP', 'CREATE', 's', 'g', 0, 'MKSTREAM'))
  await repeat(
    client,
    count,
    `call('XADD', 's', i .. '-0', 'f', ('v'):rep(${bytes}))`,
    Math.min(BATCH, Math.ceil(4e6 / bytes)),
  )
}

/** The next `count` entries become pending, in runs of ten. `bob` gets the last run, and `carl` every third one. */
function deliver(client: RespClient, count: number): Promise<void> {
  const owner = `i == ${count / 10} and 'bob' or i % 3 == 2 and 'carl' or 'ann'`
  return repeat(client, count / 10, `call('XREADGROUP', 'GROUP', 'g', ${owner}, 'COUNT', 10, 'STREAMS', 's', '>')`, 200)
}

export const SHAPES: readonly Shape[] = [
  {
    name: 'unread entries',
    size: 500,
    length: size => size,
    fill: (client, size) => add(client, size),
  },
  {
    name: 'acknowledged entries behind a pending one',
    size: 500,
    length: size => size,
    async fill(client, size) {
      await add(client, size)
      await must(client.text('XREADGROUP', 'GROUP', 'g', 'ann', 'COUNT', 1, 'STREAMS', 's', '>'))
      await must(client.text('XGROUP', 'SETID', 's', 'g', '$'))
    },
  },
  {
    name: 'pending entries',
    size: 500,
    length: size => size,
    async fill(client, size) {
      await add(client, size)
      await deliver(client, size)
    },
  },
  {
    name: 'pending entries that were trimmed',
    size: 500,
    length: size => size,
    async fill(client, size) {
      await add(client, size)
      await deliver(client, size)
      await must(client.text('XTRIM', 's', 'MAXLEN', 20))
    },
  },
  {
    name: 'large entries',
    size: 60,
    length: size => size,
    async fill(client, size) {
      await add(client, size, 9000)
      await deliver(client, (size * 2) / 3 - (((size * 2) / 3) % 10))
    },
  },
  {
    name: 'large entries before many small ones',
    size: 30,
    length: size => size * (1 + SMALL_PER_LARGE),
    async fill(client, size) {
      await add(client, size, 9000)
      await repeat(client, size * SMALL_PER_LARGE, `call('XADD', 's', (${size} + i) .. '-0', 'f', 'v')`)
      await deliver(client, (size * 2) / 3 - (((size * 2) / 3) % 10))
    },
  },
  {
    name: 'consumers and producers',
    size: 120,
    length: () => FEW,
    async fill(client, size) {
      await client.lines(['XADD s 0-1 f v', 'XCFGSET s IDMP-DURATION 86400'])
      await repeat(client, size, `call('XADD', 's', 'IDMP', 'p' .. i, 'a', '*', 'f', 'v')`)
      await client.lines(['XTRIM s MAXLEN 0', 'XSETID s 0-1'])
      await add(client, FEW)
      await deliver(client, FEW - 20)
      await repeat(client, size, `call('XGROUP', 'CREATECONSUMER', 's', 'g', 'c' .. i)`)
    },
  },
  {
    name: 'groups',
    size: 70,
    length: () => FEW,
    async fill(client, size) {
      await add(client, FEW)
      await deliver(client, FEW - 20)
      await repeat(client, size, `call('XGROUP', 'CREATE', 's', 'g' .. i, '$')`)
    },
  },
  {
    name: 'jobs of tenants',
    size: 300,
    length: size => size,
    async fill(client, size) {
      await must(client.text('XGROUP', 'CREATE', 's', 'g', 0, 'MKSTREAM'))
      await must(client.text('XJOBSET', 's', 'g', 'field'))
      await must(client.text('XCFGSET', 's', 'GROUP', 'g', 'FAIRBY', 'tenant-field', 'DEADLETTER', 'letters'))
      const job = `i == 1 and 'job-id' or 'job-' .. i`
      await repeat(client, size, `call('XADD', 's', i .. '-0', 'field', ${job}, 'tenant-field', 'tenant')`)
      await deliver(client, (size * 2) / 3 - (((size * 2) / 3) % 10))
    },
  },
  {
    name: 'waiting readers',
    size: 5,
    length: () => FEW,
    async fill(client) {
      await add(client, FEW)
      await deliver(client, FEW - 20)
    },
    readers: size => size,
  },
]

/** What the `index`th waiting reader sends. It waits for `s` too, but for an ID that never comes. */
export function waitOf(index: number): string[] {
  const keys = ['s', ...Array.from({ length: 9 }, (_, i) => `other-${index}-${i}`)]
  return ['XREAD', 'BLOCK', '0', 'STREAMS', ...keys, ...keys.map(() => '99999999999999-0')]
}
