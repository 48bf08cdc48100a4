// In verifying mode, a command that forgets a rule fails an assertion instead of losing data.

import t from 'tap'
import { ID_MIN } from '../../../src/base/stream-id.js'
import { HEADER } from '../../../src/types/stream/packed/layout.js'
import type { PackedStream } from '../../../src/types/stream/packed/packed-stream.js'
import type { Stream } from '../../../src/types/stream/stream.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'

const { server, connect } = await startInProcess(t, tempDir(t))
const client = await connect()

async function openStream(key: string) {
  await client.text('XGROUP', 'CREATE', key, 'g', '0', 'MKSTREAM')
  await client.text('PING')
  const entry = server.keyspace.database(0).findEvenExpired(key)!
  entry.unloadValue()
  return { entry, stream: entry.value as PackedStream }
}

await t.test('adding to a packed stream needs room that this command has asked for', async t => {
  const { stream } = await openStream('room')
  const forgot = { name: 'InvariantError', message: /withRoom/ }
  t.throws(() => stream.createGroup('h', ID_MIN, undefined), forgot)
  t.throws(() => stream.group('g')!.ensureConsumer('c', 1), forgot)
  t.ok(stream.makeRoom(1))
  t.equal(stream.createGroup('h', ID_MIN, undefined).name, 'h')
  await client.text('PING')
  t.throws(() => stream.createGroup('i', ID_MIN, undefined), forgot, 'the answer holds for one command')
})

await t.test('a packed record that has changed without willChange() is noticed', async t => {
  for (const next of ['change', 'close']) {
    const { entry, stream } = await openStream(next)
    stream.record.bytes[stream.record.at + HEADER.LAST_ID] ^= 1
    const goOn = next === 'change' ? () => stream.record.willChange() : () => entry.unloadValue()
    t.throws(goOn, { name: 'InvariantError', message: /willChange/ }, next)
  }
})

await t.test('so is a paged stream that has changed without markDirty()', async t => {
  await client.text('XADD', 'paged', '1-0', 'f', 'x'.repeat(70_000))
  await unloadEverything(server)
  const stream = server.keyspace.database(0).findEvenExpired('paged')!.value as Stream
  Object.assign(stream, { entriesAdded: 7 })
  t.throws(() => stream.markDirty(), { name: 'InvariantError', message: /markDirty/ })
  Object.assign(stream, { entriesAdded: 1 })
})
