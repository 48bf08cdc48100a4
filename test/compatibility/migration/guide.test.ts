// The guide's live migration, as printed but for the ports, and `millrace verify` while an application writes.

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import t from 'tap'
import { verifyTool } from '../../../src/cli/admin/verify.js'
import { info, until } from '../../server/replication/harness.js'
import { blocksOf } from '../../support/document-program.js'
import { sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { ROOT } from '../../support/sources.js'
import { oldData, startApplication } from './application.js'
import { differences, REDIS8, runTool, startMillrace, startRedis } from './peers.js'
import type { Peer } from './peers.js'

const ENTRIES = sized(700, 3000)
const NO_DELAY = ['--repl-diskless-sync-delay', '0']
const FLAG = '--ignore-delivery-counts'

async function follow(primary: Peer, replica: Peer): Promise<void> {
  await replica.client.text('REPLICAOF', '127.0.0.1', primary.port)
  await until('the copy', async () => (await info(replica.client)).master_link_status === 'up')
}

t.test('the steps move a busy Redis', { ...SLOW, skip: REDIS8.skip }, async t => {
  const [redis, millrace] = await Promise.all([startRedis(t, REDIS8, NO_DELAY), startMillrace(t)])
  const shell = async (script: string): Promise<string> => {
    const ported = script.replace(/\b63(79|80)\b/g, port => String((port === '6379' ? redis : millrace).port))
    const text = `millrace() { dist/millrace.js "$@"; }\n${ported}`
    return (await promisify(execFile)('sh', ['-c', text], { cwd: ROOT, timeout: 120_000 })).stdout
  }
  const [copy, compare, promote] = blocksOf('docs/guides/migration.md#migrate-live', 'sh')
  await redis.client.lines(oldData(ENTRIES))
  const application = startApplication(redis.port)
  try {
    await shell(copy)
    await redis.client.lines(['XREADGROUP GROUP g gone COUNT 1 STREAMS history 0'])
    t.match(await shell(compare), /no differences/)
    t.match((await differences(redis, millrace)).join('\n'), /"history".* entry 1-0 is 2 .*--ignore-delivery-counts/)
    await redis.client.lines(['CONFIG RESETSTAT'])
    t.equal(await shell(promote), 'OK\nOK\n')
    t.notMatch(await redis.client.text('INFO', 'commandstats'), /scan|xrange|xpending/, 'the pause reads no data')
  } finally {
    const appended = await application.stop()
    t.equal(await millrace.client.text('XLEN', 'history'), `:${ENTRIES + appended}\r\n`)
  }
  t.equal((await info(millrace.client)).role, 'master')
  t.same(await differences(redis, millrace, FLAG), [])
})

t.test('writes hide no difference', { ...SLOW, skip: REDIS8.skip }, async t => {
  const [redis, millrace] = await Promise.all([startRedis(t, REDIS8, NO_DELAY), startMillrace(t)])
  await redis.client.lines(oldData(ENTRIES))
  await follow(redis, millrace)
  await millrace.client.lines(['CONFIG SET replica-read-only no'])
  const application = startApplication(redis.port)
  const report = async (...sides: Peer[]): Promise<{ status: number; out: string }> =>
    runTool(verifyTool, ...sides.map(({ port }) => `redis://127.0.0.1:${port}`), FLAG)
  try {
    await millrace.client.lines(['XACK history g 290', 'HSET profile field500 x', 'DEL user:7', 'INCR counter'])
    const { status, out } = await report(redis, millrace)
    t.equal(status, 2)
    t.match(out, /^key "history".* pending entry 290-0 is missing/m)
    t.match(out, /^key "profile".* field "field500"/m)
    t.match(out, /^key "user:7".* missing/m)
    t.match(out, /key "counter"/, 'as a difference, or as not compared')

    // The length gives this away only if the producer happens to stand still.
    await millrace.client.lines(['XDEL history 600'])
    t.match((await report(millrace, redis)).out, /^key "history".*(entry 600-0 is missing|length is)/m)
  } finally {
    await application.stop()
  }
})

t.test('a busy Millrace equals its replica', SLOW, async t => {
  const [primary, replica] = await Promise.all([startMillrace(t), startMillrace(t)])
  await primary.client.lines([...oldData(ENTRIES), 'XCFGSET tasks GROUP g ACKWAIT 50'])
  await follow(primary, replica)
  const application = startApplication(primary.port)
  try {
    t.same(await differences(primary, replica), [])
  } finally {
    await application.stop()
  }
})
