// Checkpoints during replay. The data directory is copied at each commit, as a crash would leave it.

import { cpSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { silentLog } from '../../../src/base/log.js'
import { copyDirectory } from '../../../src/cli/admin/directory-copy.js'
import { repairDirectory } from '../../../src/cli/admin/repair.js'
import { Config } from '../../../src/config/config.js'
import { mappedFile } from '../../../src/native/mapped-file.js'
import { MillraceServer } from '../../../src/server/server.js'
import { CheckpointThread } from '../../../src/storage/checkpoint/checkpoint-thread.js'
import { recordBytesAt } from '../../../src/storage/wal/journal-record.js'
import {
  decodeSegmentHeader,
  encodeSegmentHeader,
  listSegments,
  segmentName,
} from '../../../src/storage/wal/journal-segment.js'
import { startInProcess } from '../../support/in-process.js'
import { RespClient } from '../../support/resp-client.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'

const SILENT = { out: () => undefined, err: () => undefined }
const STATE = ['DEBUG DIGEST', 'GET counter', 'OBJECT ENCODING hash', 'XINFO STREAM stream']

/** A journal whose last records depend on settings from its first segment, with a staged argument in between. */
async function writeJournal(t: Test) {
  const dir = tempDir(t)
  const { server, connect } = await startInProcess(t, dir, { hashMaxListpackEntries: 1, streamNodeMaxEntries: 3 })
  const client = await connect()
  const writes = Array.from({ length: 1200 }, (_, i) => [`XADD stream * f ${'v'.repeat(600)}${i}`, 'INCR counter'])
  await client.lines(writes.flat())
  await client.text('SET', 'long', 'abc'.repeat(1 << 20))
  await client.lines([...writes.flat(), 'HSET hash a 1 b 2'])
  const state = await client.lines(STATE)
  await server.close({ save: false, now: true })
  splitSegment(join(dir, 'journal'), 10)
  return { dir, state }
}

/** As when a segment reaches its largest size. */
function splitSegment(folder: string, records: number) {
  const [{ first, path }] = listSegments(folder)
  const bytes = Buffer.from(mappedFile(path))
  const header = decodeSegmentHeader(bytes)!
  let at = header.bytes
  for (let i = 0; i < records; i++) at += recordBytesAt(bytes, at)
  writeFileSync(path, bytes.subarray(0, at))
  const rest = Buffer.concat([encodeSegmentHeader(first + records, header.epoch), bytes.subarray(at)])
  writeFileSync(join(folder, segmentName(first + records)), rest)
}

/** A low maxmemory gives dirty data its smallest limit. */
async function recover(t: Test, dir: string, thread: CheckpointThread) {
  const config = new Config({
    port: 0,
    bind: ['127.0.0.1'],
    dir,
    enableDebugCommand: 'yes',
    maxmemory: 1,
    packedMaxBytes: 0,
  })
  const server = await MillraceServer.start({ config, log: silentLog(), checkpointSink: () => thread })
  t.teardown(() => server.close({ save: false, now: true }))
  return { server, client: await RespClient.connect(server.tcpPort) }
}

async function stateOf(t: Test, dir: string) {
  const { server, connect } = await startInProcess(t, dir)
  const state = await (await connect()).lines(STATE)
  await server.close({ save: false, now: true })
  return state
}

t.test('a crash after any checkpoint of a replay loses and repeats nothing', SLOW, async t => {
  const { dir, state } = await writeJournal(t)
  const crashed: string[] = []
  class Copying extends CheckpointThread {
    override async begin() {
      const reply = await super.begin()
      crashed.push(tempDir(t))
      cpSync(dir, crashed.at(-1)!, { recursive: true, filter: path => !/lock/i.test(path.slice(dir.length)) })
      return reply
    }
  }
  const { server, client } = await recover(t, dir, new Copying(join(dir, 'store')))
  t.ok(crashed.length >= 3, `${crashed.length} checkpoints during replay`)
  t.same(await client.lines(STATE), state)
  await client.text('SAVE')
  t.equal(server.durability.figures().journalBytes, 0, 'the replayed segments are deleted')
  for (const copy of crashed) {
    const [backup, repaired] = [tempDir(t), tempDir(t)]
    await copyDirectory(copy, backup, SILENT)
    await repairDirectory(copy, repaired, SILENT)
    t.same(await stateOf(t, copy), state)
    t.same(await stateOf(t, copy), state, 'after a second crash')
    t.same(await stateOf(t, backup), state, 'from a backup')
    t.same(await stateOf(t, repaired), state, 'after a repair')
    t.notMatch(readdirSync(copy).join(), /set-aside/)
  }
})

t.test('replay completes when its checkpoint fails', SLOW, async t => {
  const { dir, state } = await writeJournal(t)
  let failures = 0
  class FailingOnce extends CheckpointThread {
    override send(...[pack, next, rows]: Parameters<CheckpointThread['send']>) {
      super.send(pack, next === 'commit' && failures++ === 0 ? 'abort' : next, rows)
    }
  }
  const { server, client } = await recover(t, dir, new FailingOnce(join(dir, 'store')))
  t.ok(failures > 0)
  t.same(await client.lines(STATE), state)
  t.equal(await client.text('SAVE'), '+OK\r\n')
  await server.close({ save: false, now: true })
  t.same(await stateOf(t, dir), state)
})
