// What the library needs of its server and of its user's rights, and the errors that name the remedy.

import { Redis } from 'ioredis'
import t from 'tap'
import type { Test } from 'tap'
import {
  DAY_S,
  mailboxSeq,
  millraceMailbox,
  redisMailbox,
  StreamDispatchLog,
  streamsMailbox,
  systemClock,
} from '../../src/mailbox/index.js'
import { Proxy, startNode, until } from '../../../test/server/replication/harness.js'
import { documentedRights } from '../../../test/support/restricted-client.js'
import { serviceOf } from './contract/service.js'

const node = await startNode(t)
const RIGHTS = [...documentedRights('docs/reference/mailbox-api.md'), '+waitaof'].join(' ')
let serial = 0

function open(t: Test, keyPrefix: string, backEnd = millraceMailbox, { port = node.port, username = 'default' } = {}) {
  const redis = new Redis(port, '127.0.0.1', { username, password: 'any', disableClientInfo: true })
  const mailbox = backEnd(redis, { clock: systemClock, retentionS: 7 * DAY_S, keyPrefix })
  const s = serviceOf(mailbox, new StreamDispatchLog(redis, keyPrefix))
  const gateway = s.reader.gateway()
  t.teardown(() => {
    gateway.close()
    redis.disconnect()
  })
  /** Resolves with the first event's id. */
  const follow = (token: string) =>
    new Promise((resolve, onError) => gateway.follow('u', token, { onEvents: ([e]) => resolve(e.messageId), onError }))
  return { ...s, follow }
}

type Service = ReturnType<typeof open>

/** Runs until the owner has waited for a record. */
async function run(s: Service): Promise<void> {
  const stop = new AbortController()
  let reads = 0
  const owner = await s.own({ onStep: step => void (step === 'read' && ++reads > 3 && stop.abort()) })
  await owner.run(stop.signal)
}

const follow = async (s: Service) => s.follow(await s.reader.begin('u', 0))
/** A device that has caught up is followed on the server. */
async function followCurrent(s: Service): Promise<void> {
  const { token } = await s.reader.pull('u', await s.reader.begin('u', 0), 9)
  let failure: unknown
  s.follow(token).catch(error => (failure = error))
  const reads = new RegExp(`flags=b .*cmd=xreadfollowed user=user${serial} `)
  await until('it reads or fails', async () => failure ?? reads.test(await node.say('CLIENT LIST')))
  if (failure !== undefined) throw failure
}

const copyHere = (s: Service) => Promise.all([s.send('b'), s.send('c')]).then(() => s.own({ isHome: () => true }))
const USES: readonly (readonly [rights: string, use: (s: Service) => Promise<unknown>, typeof millraceMailbox?])[] = [
  ['mbread hgetall', s => s.sync()],
  ['mbfollow xreadfollowed hmget exists', followCurrent],
  ['hget', follow, redisMailbox],
  ['time hget xadd', s => Promise.all([s.send('b'), s.send('c')])],
  ['mbtrim', s => s.store.truncateBefore({ shard: 0, user: 'u', epoch: 1 }, mailboxSeq(1, 1))],
  ['mbdrain mbwait waitaof', run],
  ['mbmaterialize', copyHere],
  ['zmscore expireat', copyHere, redisMailbox],
  ['mbappend', s => s.send('b', ['u', 'v']).then(() => s.own({ isHome: () => true, onRefused: () => 'skip' }))],
  [
    'xsetid xdel zcount',
    s =>
      s
        .send('b')
        .then(() => s.store.eraseUser({ shard: 0, user: 'u' }))
        .then(() => s.own()),
  ],
  ['hscan', s => s.registry.raise(0, 'E3')],
]

async function withRules(t: Test, rules: string, backEnd = millraceMailbox): Promise<Service> {
  const [keyPrefix, username] = [`mail:${++serial}:`, `user${serial}`]
  const admin = open(t, keyPrefix, backEnd)
  await admin.send('a')
  await admin.own()
  await node.say(`ACL SETUSER ${username} on nopass ${RIGHTS} ${rules}`.trim())
  return open(t, keyPrefix, backEnd, { username })
}

for (const [rights, use, backEnd] of USES) {
  t.test(`the guide's rights suffice, and the lack of one of ${rights} names the remedy`, async t => {
    await node.say('ACL LOG RESET')
    await t.resolves(use(await withRules(t, '', backEnd)))
    t.equal(await node.say('ACL LOG'), '', 'nothing was denied')
    for (const right of rights.split(' ')) {
      const message = new RegExp(`${right}.*; grant the user .* with ACL SETUSER`, 'i')
      await t.rejects(use(await withRules(t, `-${right}`, backEnd)), { message }, right)
    }
  })
}

t.test('an owner needs access to all mailboxes of its shard, and a follower to its own', async t => {
  const message = /^NOPERM .*; grant the user a pattern/
  await t.rejects(run(await withRules(t, 'resetkeys ~*[^q] ~*mbdispatches*')), { message })
  await t.rejects(follow(await withRules(t, 'resetkeys ~*[^u]')), { message })
})

t.test('a gateway that loses a right ends its followings', async t => {
  const s = await withRules(t, '')
  const { token } = await s.reader.pull('u', await s.reader.begin('u', 0), 9)
  const ended = t.rejects(s.follow(token), { message: /grant the user \+xreadfollowed/ })
  await until('it reads', async () => (await node.say('CLIENT LIST')).includes('cmd=xreadfollowed'))
  await node.say(`ACL SETUSER user${serial} -xreadfollowed`)
  await ended
})

/** A port at which the server's INFO has `line`, which is as long as the real one, in place of its version. */
async function disguised(t: Test, line: (real: string) => string): Promise<number> {
  const proxy = await Proxy.start(t, node.port)
  proxy.filter = bytes => Buffer.from(bytes.toString('latin1').replace(/millrace_version:\S+/, line), 'latin1')
  return proxy.port
}

for (const backEnd of [millraceMailbox, redisMailbox, streamsMailbox]) {
  t.test(`${backEnd.name} refuses a Millrace before 1.5.0, and changes nothing`, async t => {
    const keyPrefix = `old:${++serial}:`
    const admin = open(t, keyPrefix, backEnd)
    await admin.send('a')
    await admin.own()
    const token = await admin.reader.begin('u', 0)
    const port = await disguised(t, real => 'millrace_version:1.4.0'.padEnd(real.length))
    const s = open(t, keyPrefix, backEnd, { port })
    for (const use of [() => s.own(), () => s.sync(), () => s.sync('u', token), () => s.follow(token)]) {
      await t.rejects(use(), { name: 'UsageError', message: /Millrace 1\.4\.0.*upgrade the servers/ })
    }
    t.equal((await admin.registry.state(0)).epoch, 1)
  })
}

t.test('only millraceMailbox refuses another server than Millrace', async t => {
  const port = await disguised(t, real => real.replace('millrace', 'whatever'))
  await t.rejects(open(t, 'other:', millraceMailbox, { port }).own(), { message: /millraceMailbox does not run on/ })
  t.equal((await open(t, 'other:', redisMailbox, { port }).own()).ownership!.epoch, 1)
})

t.test('only millraceMailbox refuses Millrace 1.5.0, which has no API level', async t => {
  const proxy = await Proxy.start(t, node.port)
  proxy.filter = bytes => Buffer.from(bytes.toString('latin1').replace('api_level:', 'any_other:'), 'latin1')
  const { port } = proxy
  const message = /too old for millraceMailbox; upgrade the servers/
  await t.rejects(open(t, 'level:', millraceMailbox, { port }).own(), { name: 'UsageError', message })
  t.equal((await open(t, 'level:', redisMailbox, { port }).own()).ownership!.epoch, 1)
})
