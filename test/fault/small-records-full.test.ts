// Packed records, chunks and deltas on a real file system that is full: consumers go on, and removals free space.

import { randomBytes } from 'node:crypto'
import t from 'tap'
import type { Test } from 'tap'
import { RespClient } from '../support/resp-client.js'
import { sized } from '../support/seeded.js'
import { SLOW } from '../support/slow.js'
import { smallDisk } from '../support/small-disk.js'
import { until } from '../support/until.js'
import { startOnDisk } from './disk-server.js'

const BATCH = 100
/** A prime, so that multiples of it visit every index, far from each other. */
const STRIDE = 7919
const payload = () => randomBytes(150).toString('hex')
const indexes = (from: number, count = BATCH) => Array.from({ length: count }, (_, i) => from + i)
const errorsIn = (replies: string[]) => replies.filter(reply => reply.startsWith('-'))

/** Sends the commands of 0, 1, 2 … until writes are refused for good; returns how many were sent. */
async function filled(t: Test, commandsOf: (i: number) => string[], mib = 12, values = {}) {
  const disk = await smallDisk(t, mib)
  if (disk === undefined) return undefined
  const server = await startOnDisk(t, disk, { scrubInterval: 0, ...values })
  const client = await RespClient.connect(server.port)
  t.teardown(() => client.close())
  let count = 0
  for (let refusals = 0; refusals < 3; count += BATCH) {
    if (errorsIn(await client.lines(indexes(count).flatMap(commandsOf))).length === 0) continue
    refusals++
    await client.text('SAVE')
  }
  return { client, count }
}

t.test('inboxes drain in scattered order, and then take messages again', SLOW, async t => {
  const full = await filled(t, i => [`XGROUP CREATE i${i} g 0 MKSTREAM`, `XADD i${i} NOMKSTREAM 1-1 b ${payload()}`])
  if (full === undefined) return t.skip('no small file system')
  const { client, count } = full
  const lengths = await client.lines(indexes(0, count).map(i => `XLEN i${i}`))
  const waiting = indexes(0, count)
    .map(i => (i * STRIDE) % count)
    .filter(i => lengths[i] === ':1\r\n')
  t.ok(waiting.length > 5000, `${waiting.length} messages`)
  let acknowledged = 0
  for (let at = 0; at < waiting.length; at += BATCH) {
    const commands = waiting
      .slice(at, at + BATCH)
      .flatMap(i => [`XREADGROUP GROUP g c STREAMS i${i} >`, `XACKDEL i${i} g IDS 1 1-1`])
    acknowledged += (await client.lines(commands)).filter(reply => reply === '*1\r\n:1\r\n').length
  }
  t.equal(acknowledged, waiting.length)
  t.same(await client.lines(['SAVE', 'SAVE', 'XADD i0 2-1 b v']), ['+OK\r\n', '+OK\r\n', '$3\r\n2-1\r\n'])
})

for (const [mib, streams, values] of [
  [12, 100, {}],
  // A reserve of more than 8 MiB, as on disks above 64 MiB, is large enough for blocks of several pages.
  [sized(28, 200), sized(140, 1000), sized({ diskReserveBytes: 9 << 20 }, {})],
] as const) {
  t.test(
    `half of the streams with chunks drain on a disk of ${mib} MiB, which then takes messages again`,
    SLOW,
    async t => {
      const add = (i: number) =>
        `XADD i${i % streams} ${1 + Math.floor(i / streams)} b ${randomBytes(750).toString('base64')}`
      const full = await filled(t, i => [i < streams ? `XGROUP CREATE i${i} g 0 MKSTREAM` : add(i)], mib, values)
      if (full === undefined) return t.skip('no small file system')
      const { client, count } = full
      t.ok(count * 1000 > mib * 2 ** 19, `${count} messages`)
      const keys = indexes(0, streams / 2).map(i => `i${2 * i}`)
      for (let isDrained = false; !isDrained;) {
        const reads = await client.lines(keys.map(key => `XREADGROUP GROUP g c COUNT 5 STREAMS ${key} >`))
        const acks = reads.flatMap((reply, i) => {
          const ids = reply.match(/\d+-0/g)
          return ids === null ? [] : `XACKDEL ${keys[i]} g IDS ${ids.length} ${ids.join(' ')}`
        })
        const [error] = errorsIn([...reads, ...(await client.lines(acks))])
        if (error !== undefined) return t.fail(error)
        isDrained = acks.length === 0
      }
      t.same(new Set(await client.lines(keys.map(key => `XLEN ${key}`))), new Set([':0\r\n']))
      await until('a message is taken', async () => errorsIn(await client.lines(['XADD i0 * b v'])).length === 0)
    },
  )
}

t.test('scattered removals from a large hash make room', SLOW, async t => {
  const full = await filled(t, i => [`HSET h ${i}-field ${payload()}`])
  if (full === undefined) return t.skip('no small file system')
  const { client, count } = full
  for (let at = 0; at < count - BATCH; at += BATCH) {
    const errors = errorsIn(await client.lines(indexes(at).map(i => `HDEL h ${(i * STRIDE) % count}-field`)))
    if (errors.length > 0) return t.fail(errors[0])
  }
  t.same(await client.lines(['SAVE', 'SAVE', 'HSET h new v']), ['+OK\r\n', '+OK\r\n', ':1\r\n'])
})
