// Checkpoints inside one journal record. The data directory is copied at each commit, as a crash would leave it.

import { cpSync, readdirSync, statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { silentLog } from '../../../src/base/log.js'
import { backUpDirectory, positionOf } from '../../../src/cli/admin/directory-copy.js'
import { exportTool } from '../../../src/cli/admin/export.js'
import { repairDirectory } from '../../../src/cli/admin/repair.js'
import { dumpStreamTool } from '../../../src/cli/admin/stream-dump.js'
import { Config } from '../../../src/config/config.js'
import type { ConfigValues } from '../../../src/config/config.js'
import { MillraceServer } from '../../../src/server/server.js'
import { CheckpointThread } from '../../../src/storage/checkpoint/checkpoint-thread.js'
import type { JournalPosition } from '../../../src/storage/lmdb/store-position.js'
import { Store } from '../../../src/storage/store.js'
import { listSegments } from '../../../src/storage/wal/journal-segment.js'
import { startInProcess } from '../../support/in-process.js'
import { RespClient } from '../../support/resp-client.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'

const SILENT = { out: () => undefined, err: () => undefined }
const STATE = ['DEBUG DIGEST', 'GET counter', 'OBJECT ENCODING hash', 'XINFO STREAM stream FULL']
/** A low maxmemory gives dirty data its smallest limit. */
const SMALL = { maxmemory: 1, packedMaxBytes: 0 }

interface Crash extends JournalPosition {
  readonly dir: string
}

/** A directory whose journal has only the commands of `journaled`. */
async function write(t: Test, saved: string[][], journaled: string[][]): Promise<{ dir: string; state: string[] }> {
  const dir = tempDir(t)
  const { server, connect } = await startInProcess(t, dir, { hashMaxListpackEntries: 1, streamNodeMaxEntries: 3 })
  const client = await connect()
  for (const command of [...saved, ['SAVE'], ...journaled]) t.notMatch(await client.text(...command), /^-/m)
  const state = await client.lines(STATE)
  await server.close({ save: false, now: true })
  return { dir, state }
}

function repeated(count: number, body: string): string[] {
  return ['EVAL', `local call = redis.call for i = 1, ${count} do ${body} end`, '0']
}

/** Replays `dir`, and returns its state afterwards and the copies of it that lie inside a record. */
async function recover(t: Test, dir: string, values: Partial<ConfigValues> = {}): Promise<[string[], Crash[]]> {
  const copies: string[] = []
  class Copying extends CheckpointThread {
    override async begin(): ReturnType<CheckpointThread['begin']> {
      const reply = await super.begin()
      copies.push(tempDir(t))
      cpSync(dir, copies.at(-1)!, { recursive: true, filter: path => !/lock|reserve/i.test(path.slice(dir.length)) })
      return reply
    }
  }
  const config = new Config({ port: 0, bind: ['127.0.0.1'], dir, enableDebugCommand: 'yes', ...values })
  const checkpointSink = (): Copying => new Copying(join(dir, 'store'))
  const server = await MillraceServer.start({ config, log: silentLog(), checkpointSink })
  const state = await (await RespClient.connect(server.tcpPort)).lines(STATE)
  await server.close({ save: true, now: true })
  const crashes = await Promise.all(copies.map(async one => ({ dir: one, ...(await positionOf(join(one, 'store'))) })))
  return [state, crashes.filter(({ effect }) => effect !== undefined)]
}

async function stateOf(t: Test, dir: string): Promise<string[]> {
  const { server, connect } = await startInProcess(t, dir)
  const state = await (await connect()).lines(STATE)
  await server.close({ save: false, now: true })
  return state
}

t.test('a script is replayed with checkpoints between its effects, and only replay uses those', SLOW, async t => {
  const body = `call('XADD', 'stream', '*', 'f', ('v'):rep(2000)) call('INCR', 'counter')
    if i == 1500 then call('HSET', 'hash', 'a', 1, 'b', 2) end`
  const { dir, state } = await write(t, [], [repeated(1500, body)])
  const [replayed, [first, ...later]] = await recover(t, dir, SMALL)
  t.same(replayed, state)
  t.ok(later.length > 0)
  t.same(await positionOf(join(dir, 'store')), { sequence: first.sequence + 1, effect: undefined })

  const [backup, repaired, cut, files] = [tempDir(t), tempDir(t), later[0].dir, tempDir(t)]
  await backUpDirectory(first.dir, backup, SILENT)
  await repairDirectory(first.dir, repaired, SILENT)
  for (const one of [first.dir, backup, repaired]) {
    await t.rejects(exportTool([one, join(files, 'rdb'), '--checkpoint'], SILENT), /only part of a command/)
    await t.rejects(dumpStreamTool([one, 'stream', join(files, 'dump'), '--checkpoint'], SILENT), /only part/)
  }
  t.same(await stateOf(t, backup), state, 'from a backup')
  t.same(await stateOf(t, repaired), state, 'after a repair')
  const [resumed, [second]] = await recover(t, first.dir, SMALL)
  t.same(resumed, state, 'after a crash')
  t.same(await stateOf(t, second.dir), state, 'after a second crash')

  const { path } = listSegments(join(cut, 'journal'))[0]
  truncateSync(path, 100_000)
  await t.rejects(stateOf(t, cut), /holds part of record/, 'the rest of the record is no torn tail')
  t.equal(statSync(path).size, 100_000)
  t.match((await repairDirectory(cut, tempDir(t), SILENT)).join(), /the store keeps a part of its changes/)
})

t.test('small effects that make much dirty are followed by checkpoints', SLOW, async t => {
  const saved = [repeated(1500, `call('RPUSH', 'list', ('v'):rep(2000))`)]
  const { dir, state } = await write(t, saved, [repeated(3, `call('SORT', 'list', 'BY', 'nosort', 'STORE', 'c' .. i)`)])
  const [replayed, crashes] = await recover(t, dir, SMALL)
  t.same(replayed, state)
  t.ok(crashes.length >= 2)
})

t.test('a long effect starts over from a checkpoint between two of its steps', SLOW, async t => {
  const saved = [repeated(5000, `call('XADD', 'stream', i .. '-0', 'f', 'v')`), 'XGROUP CREATE stream g 0'.split(' ')]
  const effects = ['XREADGROUP GROUP g a STREAMS stream >', 'XAUTOCLAIM stream g b 0 0 COUNT 5000 JUSTID']
  const lines = ['MULTI', 'INCR counter', ...effects, 'XADD stream DELREF MAXLEN 900 * f v', 'EXEC']
  const journaled = lines.map(line => line.split(' '))
  const { dir, state } = await write(t, saved, journaled)
  const restore = t.capture(Store.prototype, 'needsCheckpointAt', ({ effect }) => effect !== undefined).restore
  const [replayed, crashes] = await recover(t, dir, { streamStepEntries: 2500 })
  restore()
  t.same(replayed, state)
  t.ok(new Set(crashes.map(({ effect }) => effect)).size >= 3, crashes.map(({ effect }) => effect).join())
  for (const crash of crashes) {
    t.same(await stateOf(t, crash.dir), state)
    t.notMatch(readdirSync(crash.dir).join(), /set-aside/)
  }
})
