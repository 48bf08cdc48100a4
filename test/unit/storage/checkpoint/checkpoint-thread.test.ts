import t from 'tap'
import type { Test } from 'tap'
import { InvariantError } from '../../../../src/base/assert.js'
import { CheckpointThread } from '../../../../src/storage/checkpoint/checkpoint-thread.js'
import { Environment } from '../../../../src/storage/lmdb/environment.js'
import { DeletionKind } from '../../../../src/storage/lmdb/pending-deletions.js'
import { BATCH_BYTES, BatchBuilder } from '../../../../src/storage/checkpoint/write-batch.js'
import type { Batch } from '../../../../src/storage/checkpoint/write-batch.js'
import { idKey, numberedKey, Table } from '../../../../src/storage/row.js'
import { temporaryFolder, until } from '../wal/journal-fixture.js'

function setUp(t: Test) {
  const folder = temporaryFolder(t)
  const environment = new Environment(folder)
  const thread = new CheckpointThread(folder)
  t.teardown(async () => {
    await thread.close()
    await environment.close()
  })
  const read = (id: number) => {
    environment.refresh()
    return environment.read(Table.Metadata, idKey(id))?.toString()
  }
  return { environment, thread, read }
}

function batch(id: number, text: string | undefined): Batch {
  const builder = new BatchBuilder()
  builder.add(Table.Metadata, idKey(id), text === undefined ? undefined : Buffer.from(text))
  return builder.take()
}

t.test('the batches of a run are one transaction, with the checksums of their rows', async t => {
  const { thread, read } = setUp(t)
  const first = thread.begin()
  t.throws(() => thread.begin(), InvariantError, 'one at a time')
  thread.send(batch(1, 'one'), 'more')
  thread.send(batch(2, 'two'), 'more')
  t.equal(read(1), undefined, 'nothing is visible before the end')
  thread.send(batch(3, 'three'), 'commit')
  t.match(await first, { failure: undefined, reclaimed: { rows: 0, ids: 0 } })
  t.same([1, 2, 3].map(read), ['one', 'two', 'three'])
  const second = thread.begin()
  thread.send(batch(2, undefined), 'more')
  thread.send(undefined, 'commit')
  await second
  t.same([1, 2, 3].map(read), ['one', undefined, 'three'])
})

t.test('the memory of a batch comes back when it is written, unless its size is unusual', async t => {
  const { thread } = setUp(t)
  t.equal(thread.spareMemory(), undefined)
  const run = thread.begin()
  thread.send(batch(1, 'one'), 'more')
  thread.send(batch(2, 'x'.repeat(2 * BATCH_BYTES)), 'commit')
  await run
  t.equal(thread.spareMemory()?.byteLength, BATCH_BYTES)
  t.equal(thread.spareMemory(), undefined)
})

t.test('a run that is given up, or fails, writes nothing; the next one works', async t => {
  const { thread, read } = setUp(t)
  const first = thread.begin()
  thread.send(batch(1, 'one'), 'more')
  thread.send(undefined, 'abort')
  t.match(await first, { failure: 'given up' })
  const second = thread.begin()
  thread.send(batch(1, 'one'), 'more')
  const impossible = new BatchBuilder()
  // LMDB takes no key of that length.
  impossible.add(Table.Metadata, Buffer.alloc(3000, 1), Buffer.from('x'))
  thread.send(impossible.take(), 'more')
  t.match(await second, { failure: /\w/ })
  thread.send(batch(1, 'late'), 'commit')
  t.equal(read(1), undefined)
  const third = thread.begin()
  thread.send(batch(1, 'again'), 'commit')
  t.match(await third, { failure: undefined })
  t.equal(read(1), 'again', 'what the failed run was still sent is not in it')
})

t.test('the sender is asked to wait while many batches are on their way', async t => {
  const { thread } = setUp(t)
  const run = thread.begin()
  for (let id = 1; !thread.isBehind; id++) {
    t.ok(id < 10_000, 'it says so in the end')
    thread.send(batch(id, 'x'), 'more')
  }
  await until(() => !thread.isBehind)
  thread.send(undefined, 'commit')
  await run
  t.equal(thread.isBehind, false)
})

t.test('a run deletes a bounded number of rows of dropped objects', async t => {
  const { environment, thread } = setUp(t)
  const builder = new BatchBuilder()
  for (let page = 0; page < 10; page++) builder.add(Table.Pages, numberedKey(7, page), Buffer.from('page'))
  builder.add(Table.Pages, numberedKey(8, 0), Buffer.from('another'))
  builder.add(Table.PendingDeletions, idKey(7), Buffer.of(DeletionKind.Tree))
  const run = async (last: Batch | undefined) => {
    const over = thread.begin()
    thread.send(last, 'commit', 6)
    const { reclaimed } = await over
    environment.refresh()
    return reclaimed
  }
  t.same(await run(builder.take()), { rows: 6, ids: 0 })
  t.equal(environment.countOf(Table.Pages), 5)
  t.same(await run(undefined), { rows: 4, ids: 1 })
  t.equal(environment.countOf(Table.PendingDeletions), 0)
  t.equal(environment.countOf(Table.Pages), 1, 'what nobody dropped stays')
})

t.test('the end gives up a run that is still going on', async t => {
  const { thread, read } = setUp(t)
  const run = thread.begin()
  thread.send(batch(1, 'one'), 'more')
  await thread.close()
  t.match(await run, { failure: 'given up' })
  t.equal(read(1), undefined)
})
