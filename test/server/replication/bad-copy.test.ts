// A full sync whose copy is corrupt: the replica keeps its data, and the primary believes only its own scrub.

import type { ChildProcess } from 'node:child_process'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { WalkCrash, walkInChild } from '../../../src/integrity/walk-process.js'
import { SLOW } from '../../support/slow.js'
import { breakLeaf, flipText, markedStream, storage } from '../../unit/integrity/corrupt-store.js'
import { caughtUp, info, startNode, until } from './harness.js'
import type { Node } from './harness.js'

t.setTimeout(300_000)
const NO_SCRUB = { scrubInterval: 0 }

async function refusal(replica: Node, primary: Node): Promise<string> {
  await replica.say('SET stored 1', 'SAVE', 'SET journaled 2', `REPLICAOF 127.0.0.1 ${primary.port}`)
  await until('the copy is refused', async () => 'master_link_last_error' in (await info(replica.client)))
  return (await info(replica.client)).master_link_last_error
}

t.test('a corrupt page of the primary does not replace the data, and the primary learns of it', SLOW, async t => {
  const [primary, replica] = [await startNode(t, NO_SCRUB), await startNode(t, NO_SCRUB)]
  const repair = flipText(primary.dir, await markedStream(primary, 'q'))
  t.match(await refusal(replica, primary), /copy is corrupt and was discarded: key "q" of database 0/)
  t.match(replica.lines.join(''), /copy is corrupt/)
  t.equal(await replica.say('MGET stored journaled', 'EXISTS q'), '1 2 0')
  t.match(await storage(replica), { data_corrupt: '0' })
  await until('the primary has found it', async () => (await storage(primary)).data_corrupt === '1')
  repair()
  await caughtUp(primary.client, replica.client)
  t.equal(await replica.say('XLEN q', 'EXISTS stored'), '1201 0')
})

for (const isSealed of [true, false]) {
  t.test(
    `a copy with a broken leaf ${isSealed ? 'with' : 'without'} a seal does not crash the replica`,
    SLOW,
    async t => {
      const [primary, replica] = [await startNode(t, NO_SCRUB), await startNode(t, NO_SCRUB)]
      await primary.say(`SET key ${'the-only-value'.repeat(100)}`, 'SAVE')
      breakLeaf(primary.dir, 'the-only-value', isSealed)
      t.match(await refusal(replica, primary), /copy is corrupt and was discarded: Table records .*MDB_CORRUPTED/)
      await replica.say('REPLICAOF NO ONE')
      await until('the copy is gone', () => !existsSync(join(replica.dir, 'store/incoming')))
      t.equal(await replica.say('MGET stored journaled'), '1 2')
    },
  )
}

t.test('a check that crashes on a page that the device cannot read is a finding', async t => {
  const node = await startNode(t, NO_SCRUB)
  await markedStream(node, 'q')
  let child!: ChildProcess
  const onChild = (message: unknown) => void (child = (message as { process: ChildProcess }).process)
  subscribe('child_process', onChild)
  t.teardown(() => unsubscribe('child_process', onChild))
  const job = { store: join(node.dir, 'store'), bytesPerSecond: 1 }
  const options = { log: node.server.log, signal: new AbortController().signal }
  const error = await walkInChild(job, options, () => child.kill('SIGBUS')).catch(error => error)
  t.type(error, WalkCrash)
  t.match(error.message, /ended with SIGBUS/)
})

t.test('a report of a bad copy makes a sound primary scrub, and nothing more', async t => {
  const primary = await startNode(t, NO_SCRUB)
  t.equal(await primary.say('SET a 1', 'SAVE', 'REPLCONF bad-copy 1'), 'OK OK OK')
  await until('the scrub has ended', async () => (await storage(primary)).scrub_passes === '1')
  t.match(await storage(primary), { data_corrupt: '0', scrub_last_status: 'ok' })
})

t.test('a full sync clears the finding of a corrupt replica', SLOW, async t => {
  const [primary, replica] = [await startNode(t, NO_SCRUB), await startNode(t, NO_SCRUB)]
  const text = await markedStream(replica, 'q')
  await replica.say('DEBUG RELOAD')
  flipText(replica.dir, text)
  t.match(await replica.say('XRANGE q - +'), /^-CORRUPT/)
  await replica.follow(primary)
  t.match(await storage(replica), { data_corrupt: '0' })
  t.notOk(existsSync(join(replica.dir, 'store/CORRUPT')))
})

t.test('a check that is cancelled ends without a finding', async t => {
  const node = await startNode(t, NO_SCRUB)
  await markedStream(node, 'q')
  const stop = new AbortController()
  const job = { store: join(node.dir, 'store'), bytesPerSecond: 1 }
  const check = walkInChild(job, { log: node.server.log, signal: stop.signal }, () => stop.abort(new Error('stopped')))
  await t.rejects(check, { message: 'stopped' })
})
