// Tokens, gateways and owners that are newer than the server's data, as after a restore or a failover.

import { Redis } from 'ioredis'
import t from 'tap'
import type { Test } from 'tap'
import {
  CursorRebased,
  CursorSigner,
  DAY_S,
  millraceMailbox,
  redisMailbox,
  StreamDispatchLog,
  streamsMailbox,
  systemClock,
  UnknownEpoch,
} from '../../src/mailbox/index.js'
import { startNode, until } from '../../../test/server/replication/harness.js'
import { drain, serviceOf } from './contract/service.js'

const node = await startNode(t)
const signer = new CursorSigner([Buffer.alloc(32, 1)])
const NOW_MS = Date.now()
/** It stands still, so that no time tells two epochs apart. */
const clock = { ...systemClock, nowMs: () => NOW_MS }

async function setUp(t: Test, backEnd: typeof millraceMailbox) {
  await node.say('FLUSHALL')
  const [redis, other] = [0, 1].map(db => new Redis(node.port, '127.0.0.1', { db }))
  const open = (client: Redis) =>
    serviceOf(backEnd(client, { clock, retentionS: 7 * DAY_S, durability: 'trusted' }), new StreamDispatchLog(client))
  const s = open(redis)
  const gateway = s.reader.gateway()
  t.teardown(() => {
    gateway.close()
    for (const client of [redis, other]) client.disconnect()
  })
  return {
    ...s,
    redis,
    /** Works on the copy, which `restore` puts in the place of the data. */
    copy: open(other),
    async save() {
      for (const key of await redis.keys('*')) await redis.copy(key, key, 'DB', 1)
    },
    restore: () => node.say('SWAPDB 0 1'),
    async sendAll(ids: string, to = s) {
      for (const id of ids) await to.send(id)
    },
    async latest(): Promise<string> {
      const token = await s.reader.begin('u', 0)
      const current = await s.reader.pull('u', token, 9).then(
        () => token,
        (error: CursorRebased) => error.newCursor,
      )
      return (await s.reader.pull('u', current, 9)).token
    },
    follow(token: string) {
      const seen = { ids: '', error: undefined as unknown }
      gateway.follow('u', token, {
        onEvents: events => void (seen.ids += events.map(({ messageId }) => messageId).join('')),
        onError: error => (seen.error = error),
      })
      return seen
    },
  }
}

for (const backEnd of [millraceMailbox, redisMailbox, streamsMailbox]) {
  for (const isWaiting of [false, true]) {
    const what = isWaiting ? 'a waiting epoch gets a second owner' : 'the number of an epoch is used again'
    t.test(`${backEnd.name}: a token is refused after ${what}`, async t => {
      const s = await setUp(t, backEnd)
      await s.send('a')
      await s.own()
      if (isWaiting) await s.registry.fence(0)
      const early = await s.latest()
      await s.save()
      const owner = await s.own()
      const token = await s.latest()
      const online = s.follow(token)
      await s.sendAll('bc')
      await drain(owner)
      await until('it has the events', () => online.ids === 'bc')
      const late = await s.latest()
      await s.sendAll('de', s.copy)
      await s.copy.own()
      await s.restore()
      await t.rejects(s.sync('u', late), UnknownEpoch, 'by a reader that knew the lost epoch')
      await t.rejects(s.reader.resolve('u', late), UnknownEpoch)
      for (const seen of [online, s.follow(late)]) t.type(await until('it fails', () => seen.error), UnknownEpoch)
      await t.rejects(owner.step(), { code: 'FENCED' })
      t.equal(await s.sync('u', early), 'de', 'a token from before the copy goes on')
      const { epochId: _, ...withoutId } = signer.verify('u', late)
      t.equal(await s.sync('u', signer.sign('u', withoutId)), 'ade', 'a token of version 1 repeats events')
    })
  }

  for (const ids of ['d', 'de', 'def']) {
    t.test(`${backEnd.name}: an owner whose watermark went back writes ${ids} in a new epoch`, async t => {
      const s = await setUp(t, backEnd)
      await s.send('a')
      const owner = await s.own()
      await s.save()
      await s.sendAll('bc')
      await drain(owner)
      const token = await s.latest()
      const online = s.follow(token)
      await s.restore()
      await s.sendAll(ids)
      await drain(owner)
      t.same([owner.ownership!.epoch, await s.sync('u', token)], [2, ids])
      const { newCursor } = (await until('it is rebased', () => online.error)) as CursorRebased
      t.equal(await s.sync('u', newCursor), ids)
    })
  }

  t.test(`${backEnd.name}: the epochs and tokens of release 1.5.0 go on without a repeat`, async t => {
    const s = await setUp(t, backEnd)
    await s.send('a')
    const owner = await s.own()
    await s.redis.hdel('mbregistry:{0}', 'id:1', 'commands_epoch', 'retention_s')
    const token = await s.latest()
    t.equal(Buffer.from(token, 'base64url')[0], 1, 'readers of that release can take the token')
    const online = s.follow(token)
    await s.send('b')
    await owner.step()
    await until('it has the event', () => online.ids === 'b')
    await s.send('c')
    await s.own()
    t.equal(await s.sync('u', token), 'bc')
  })
}
