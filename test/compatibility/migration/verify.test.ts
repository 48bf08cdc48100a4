// `millrace verify` finds each kind of difference, whichever server has it.

import t from 'tap'
import { verifyTool } from '../../../src/cli/admin/verify.js'
import '../../support/slow-setup.js'
import { until } from '../../support/until.js'
import { differences, REDIS8, runTool, SAMPLE, startMillrace, startRedis } from './peers.js'

const [a, b] = await Promise.all([startMillrace(t), startMillrace(t)])
const PAGED = `EVAL "for i = 1, 300 do redis.call('XADD', 'long', i, 'f', i) redis.call('RPUSH', 'queue', i) end" 0`
const DATA = [
  'FLUSHALL',
  'FUNCTION FLUSH',
  ...SAMPLE.filter(line => !line.includes('IDMP')),
  PAGED,
  'XGROUP CREATE long g 0',
  'XREADGROUP GROUP g c STREAMS long >',
]
const reset = () => Promise.all([a, b].map(({ client }) => client.lines(DATA)))

const CHANGES: readonly [string, RegExp][] = [
  ['SET extra 1', /"extra" of database 0: missing on/],
  ['DEL "\\xff\\x00"', /"\\xff\\x00" of database 0: missing on/],
  ['SELECT 3; SET k 1; SELECT 0', /database 3/],
  ['SET list 1', /the type/],
  ['EXPIRE text 99999', /the expiry/],
  ['SET text hellO', /from byte 4/],
  ['LSET queue 299 x', /element 299/],
  ['SREM words a; SADD words c', /member "[ac]" is missing/],
  ['ZADD scores 1.2 a', /rank 1 is "a,1.[12]"/],
  ['HSET hash b 2', /field "b"/],
  ['HPERSIST hash FIELDS 1 a', /expiry of field "a"/],
  [
    'DEL edge; XADD edge 5-18446744073709551615 a 1; XADD edge 18446744073709551615-0 a x',
    /entry 18446744073709551615-0 is .*"a,x"/,
  ],
  ['XSETID s 9', /last-generated-id/],
  ['XGROUP CREATE s h 0', /group "h" is missing/],
  ['XGROUP SETID s g 0', /last-delivered-id/],
  ['XACK long g 300', /pending entry 300-0 is missing/],
  ['XCLAIM s g bob 0 1-1 JUSTID', /owner of pending entry 1-1/],
  ['XCLAIM long g c 0 299', /delivery count of pending entry 299-0 .*pass --ignore-delivery-counts/],
  ['XCLAIM long g c 0 1; XACK long g 300', /pending entry 300-0 is missing on [\d.:]+$/],
  ['XCFGSET s MAXLEN 99', /maxlen of the stream .*pass --allow-loss/],
  ['FUNCTION FLUSH', /function library "sample"/],
]

t.test('each change is reported once', async t => {
  for (const [i, [commands, report]] of CHANGES.entries()) {
    await reset()
    await [a, b][i % 2].client.lines(commands.split('; '))
    const found = await differences(a, b, '--retries', '0')
    t.match({ found, count: found.length }, { found: [report], count: 1 }, commands)
  }
})

t.test('notes, databases, passwords and the exit status', async t => {
  await reset()
  await b.client.lines(['XGROUP CREATECONSUMER none g new', 'CONFIG SET requirepass secret'])
  const urls = [`redis://127.0.0.1:${a.port}`, `redis://:secret@127.0.0.1:${b.port}`]
  t.match(await runTool(verifyTool, ...urls), { status: 0, out: /note: .*consumer "new".*no differences/s })
  t.match(await runTool(verifyTool, ...urls, '--strict', '--retries', '0'), { status: 2, out: /omit --strict/ })
  t.same(await runTool(verifyTool, `${urls[0]}/9`, urls[1]), { status: 0, out: 'Compared 1 keys: no differences\n' })
  await t.rejects(differences(a, b), /NOAUTH/)
})

t.test(
  'idempotent IDs that a replica holds longer are no difference, but lost ones are',
  { skip: REDIS8.skip },
  async t => {
    const [redis, replica] = await Promise.all([
      startRedis(t, REDIS8, ['--repl-diskless-sync-delay', '0']),
      startMillrace(t),
    ])
    const [, , added] = await redis.client.lines([
      'XADD s 1 f v',
      'XCFGSET s IDMP-DURATION 500',
      'XADD s IDMP shop a * f v',
      'XCFGSET s IDMP-DURATION 600',
    ])
    await replica.client.lines(['CONFIG SET replica-read-only no', `REPLICAOF 127.0.0.1 ${redis.port}`])
    await until('the sync', async () => (await replica.client.text('INFO')).includes('master_link_status:up'))
    // Redis has forgotten its ID, as after the window.
    t.same(await replica.client.lines(['XIDMPRECORD s shop a 1-0']), ['+OK\r\n'])
    t.match(await replica.client.text('XINFO', 'STREAM', 's'), 'iids-tracked\r\n:1')
    t.same([await differences(redis, replica), await differences(replica, redis)], [[], []])
    await replica.client.lines(['REPLICAOF NO ONE'])
    t.same(await differences(redis, replica), [], 'nor after the switch')
    await replica.client.lines(['XCFGSET s IDMP-DURATION 500', 'XCFGSET s IDMP-DURATION 600'])
    // Redis tells an ID's age by its entry, and would forget that of 1-0 within a second.
    await redis.client.lines([`XIDMPRECORD s shop a ${added.split('\r\n')[1]}`])
    t.match(await differences(redis, replica), [/the number of idempotent IDs is 1 on/])
  },
)
