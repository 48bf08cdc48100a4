// Old data that a tool brings back is not trimmed before the operator says so.

import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { backupTool, restoreTool } from '../../../../src/cli/admin/backup.js'
import { dumpStreamTool } from '../../../../src/cli/admin/stream-dump.js'
import { loadStreamTool } from '../../../../src/cli/admin/stream-load.js'
import { reservePort } from '../../../support/ports.js'
import { SLOW } from '../../../support/slow.js'
import { tempDir } from '../../../support/temp-dir.js'
import { startNode, until } from '../../replication/harness.js'
import type { Node } from '../../replication/harness.js'
import { runTool } from './tool-run.js'

const adds = (key: string, count: number): string[] => Array.from({ length: count }, () => `XADD ${key} * f v`)
const SIZES = ['XLEN own', 'XLEN long', 'XLEN aged:1', 'XLEN acked', 'EXISTS idle']

/** Waits until the timers have added two scheduled entries, one after the other, so that all due ones have run. */
async function runTimers(node: Node): Promise<void> {
  for (const key of ['tick', 'tock']) {
    await node.say(`DEL ${key}`, `XSCHEDULE ${key} IN 300 f v`)
    await until('the timer has run', async () => (await node.say(`XLEN ${key}`)) === '1')
  }
}

const isPaused = async (node: Node): Promise<boolean> =>
  (await node.client.text('INFO', 'storage')).includes('retention_paused:1')

/** A stopped server's directory in which every kind of limit is overdue. */
async function overdue(t: Test): Promise<string> {
  const node = await startNode(t)
  node.server.autonomous.timers.manual = true
  await node.say(...adds('own', 5), ...adds('long', 1100), ...adds('aged:1', 5), ...adds('acked', 5))
  await node.say('XGROUP CREATE acked g 0', 'XGROUP CREATE idle g 0 MKSTREAM', 'XCFGSET idle IDLETTL 1')
  await node.say('XCFGSET q QUEUE GROUP g KEEP 1000', 'XJOBADD q 0 job first')
  const [id] = /\d+-\d+/.exec(await node.say('XREADGROUP GROUP g c STREAMS q >'))!
  await node.say(`XACKDEL q g IDS 1 ${id}`, 'XPREFIXSET aged: MAXAGE 1')
  await node.say('XCFGSET own MAXLEN 1', 'XCFGSET long MAXBYTES 1', 'XCFGSET acked MAXLEN 0')
  await node.server.close({ save: true })
  return node.dir
}

t.test('after a restore, retention waits across a restart and a failover until it is resumed', SLOW, async t => {
  const [backup, dir] = [tempDir(t), tempDir(t)]
  await runTool(backupTool, await overdue(t), backup)
  t.match(await runTool(restoreTool, backup, dir), { status: 0, err: /Retention is paused.* RETENTION RESUME/ })
  await (await startNode(t, {}, dir)).server.close({ save: true })
  const httpPort = await reservePort()
  const [primary, replica] = [await startNode(t, { httpPort }, dir), await startNode(t)]
  t.match(primary.lines.join('\n'), /Retention is paused.* RETENTION RESUME/)
  const overview = await (await fetch(`http://127.0.0.1:${httpPort}/api/overview`)).text()
  t.match(overview, '"alerts":["Retention is paused', 'the console says so')
  t.match(await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text(), /^millrace_retention_paused 1$/m)
  const [id] = /\d+-\d+/.exec(await primary.say('XREADGROUP GROUP g c STREAMS acked >'))!
  t.equal(await primary.say(`XACK acked g ${id}`), '1')
  await runTimers(primary)
  t.same([await isPaused(primary), await primary.say(...SIZES)], [true, '5 1100 5 5 1'])

  await replica.follow(primary)
  await until('the replica knows of the pause', () => isPaused(replica))
  t.match(await replica.say('RETENTION RESUME'), /^-ERR A replica follows its primary/)
  await replica.say('REPLICAOF NO ONE')
  await runTimers(replica)
  await runTimers(replica)
  t.equal(await replica.say(...SIZES), '5 1100 5 5 1')
  t.match(await replica.say('XJOBINFO q'), 'ended 1')

  await primary.follow(replica)
  t.match(await replica.say('RETENTION PAUSE'), /^-ERR syntax/)
  t.equal(await replica.say('RETENTION RESUME', 'RETENTION resume'), 'OK OK')
  await until('the limits hold', async () => (await primary.say(...SIZES)) === '1 1 0 4 0')
  await until('the job record has gone', async () => (await replica.say('XJOBINFO q')).includes('ended 0'))
  await until('the former primary has resumed too', async () => !(await isPaused(primary)))
  await primary.server.close({ save: true })
  t.notOk(await isPaused(await startNode(t, {}, dir)))
})

t.test('load-stream lifts the own and inherited limits that would trim the stream, and no others', SLOW, async t => {
  const [dir, file, node] = [await overdue(t), join(tempDir(t), 'stream'), await startNode(t)]
  await runTool(dumpStreamTool, dir, 'own', file)
  await node.say('XPREFIXSET aged: MAXAGE 1')
  const load = (...args: string[]) => runTool(loadStreamTool, file, '--port', String(node.port), ...args)
  t.match(await load(), { out: '5 entries', err: /lifted.*: XCFGSET \S*own\S* MAXLEN 1\n$/ })
  t.match(await load('--key', 'aged:2', '--no-policies'), { err: /lifted.*: XCFGSET \S*aged:2\S* MAXAGE NONE\n$/ })
  t.equal((await load('--key', 'trimmed', '--keep-limits')).err, '')
  await runTool(dumpStreamTool, dir, 'acked', `${file}.unread`)
  const unread = await runTool(loadStreamTool, `${file}.unread`, '--port', String(node.port))
  t.match([unread.err, await node.say('XCFGGET acked')], [/exceeds its retention limit MAXLEN/, 'maxlen 0'])
  await node.say('XPREFIXSET roomy: MAXLEN 5 MAXAGE 9000000 MAXBYTES 1mb')
  t.equal((await load('--key', 'roomy:1', '--no-policies')).err, '')
  t.match(await node.say('XCFGGET roomy:1'), 'maxlen 5')
  await node.say('XPREFIXSET small: MAXBYTES 100')
  t.match(await load('--key', 'small:1', '--no-policies'), { err: /lifted.* MAXBYTES NONE/ })
  await until('the kept limit holds', async () => (await node.say('XLEN trimmed')) === '1')
  await runTimers(node)
  t.equal(await node.say('XLEN own', 'XLEN aged:2'), '5 5')
})
