// After a failed sync, the kernel's cache has bytes that the device lacks, and no later sync writes them.

import '../../../support/own-process.js'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { silentLog } from '../../../../src/base/log.js'
import { FORMAT_NAME, upgradeFormat } from '../../../../src/storage/data-directory.js'
import { listSegments, segmentEnd } from '../../../../src/storage/wal/journal-segment.js'
import { recoverJournal } from '../../../../src/storage/wal/recovery.js'
import { encodeSyncMark, readSyncMark, SYNC_MARK_NAME } from '../../../../src/storage/wal/sync-mark.js'
import { startInProcess } from '../../../support/in-process.js'
import { committed, openJournal, record, recover, segmentsIn, temporaryFolder, until } from './journal-fixture.js'

const EIO = Object.assign(new Error('EIO: i/o error'), { code: 'EIO' })
const pathOf = (fd: number): string => fs.readlinkSync(`/proc/self/fd/${fd}`)

/** Calls `before` ahead of each call of a function of node:fs, until the result is called or the test ends. */
function intercept(t: Test, name: 'writeSync' | 'fsyncSync', before: (...args: any[]) => void): () => void {
  const real = fs[name] as (...args: unknown[]) => unknown
  const set = (to: unknown): void => {
    Object.assign(fs, { [name]: to })
    syncBuiltinESMExports()
  }
  set((...args: unknown[]) => (before(...args), real(...args)))
  t.teardown(() => set(real))
  return () => set(real)
}

/** Two segments of three records each. Returns the end of each record in its segment. */
async function writeJournal(folder: string): Promise<number[]> {
  const journal = openJournal(folder, { policy: 'no' })
  const ends: number[] = []
  for (const text of 'abcdef') {
    record(journal, text.repeat(3000))
    await committed(journal)
    ends.push(journal.segments.at(-1)!.bytes)
    if (text === 'c') journal.rotate()
  }
  await journal.close()
  return ends
}

t.test('a start stores every record beyond the sync mark again, and no other', async t => {
  for (const synced of [undefined, 0, 1, 2, 3, 4, 5, 6]) {
    const folder = fs.realpathSync(temporaryFolder(t))
    const ends = await writeJournal(folder)
    if (synced === undefined) fs.rmSync(join(folder, SYNC_MARK_NAME))
    else fs.writeFileSync(join(folder, SYNC_MARK_NAME), encodeSyncMark(synced + 1))
    const device = new Map<string, Buffer>()
    let [lostBytes, writtenBytes] = [0, 0]
    for (const { first, path } of listSegments(folder)) {
      const bytes = fs.readFileSync(path)
      const last = Math.min(synced ?? 0, first + 2)
      const stored = last < first ? 0 : ends[last - 1]
      lostBytes += segmentEnd(bytes) - stored
      device.set(path, bytes.fill(0, stored))
    }
    const stop = intercept(t, 'writeSync', (fd, bytes: Buffer, from, length, position) => {
      const file = device.get(pathOf(fd))
      if (file !== undefined) writtenBytes += bytes.copy(file, position, from, from + length)
    })
    recover(folder)
    stop()
    for (const [path, bytes] of device) fs.writeFileSync(path, bytes)
    const { texts, warnings } = recover(folder)
    t.same([texts.map(text => text[0]).join(''), warnings, writtenBytes], ['abcdef', [], lostBytes], `${synced} synced`)
  }
})

t.test('segments are deleted only once their checkpoint is stored again', async t => {
  const folder = temporaryFolder(t)
  await writeJournal(folder)
  const start = (secureCheckpoint: () => void): number => {
    recoverJournal(folder, 4, silentLog(), () => undefined, { secureCheckpoint })
    return segmentsIn(folder).length
  }
  const fail = (): never => {
    throw EIO
  }
  t.equal(start(fail), 2)
  let segmentsThen = 0
  t.same([start(() => void (segmentsThen = segmentsIn(folder).length)), segmentsThen], [1, 2])
})

t.test('a server that cannot store the records again takes writes only after a checkpoint', async t => {
  const dir = temporaryFolder(t)
  const first = await startInProcess(t, dir)
  await (await first.connect()).text('SET', 'k', 'v')
  await first.server.close({ save: false })
  const journal = join(dir, 'journal')
  fs.writeFileSync(join(journal, SYNC_MARK_NAME), encodeSyncMark(1))
  const stop = intercept(t, 'fsyncSync', fd => {
    if (pathOf(fd).endsWith('.seg')) throw EIO
  })
  const { server, lines, connect } = await startInProcess(t, dir)
  stop()
  t.match(lines.join(''), /Errors syncing the journal: EIO.* Writes are refused/)
  t.equal(readSyncMark(journal), 1)
  await until(() => server.durability.writeFault === undefined)
  t.same(segmentsIn(journal), [], 'a checkpoint has replaced the segment')
  t.same(await (await connect()).lines(['GET k', 'SET k w']), ['$1\r\nv\r\n', '+OK\r\n'])
})

t.test('a format version that could not be synced is not taken for stored', async t => {
  const dir = temporaryFolder(t)
  const line = 'millrace data folder, version 9\n'
  fs.writeFileSync(join(dir, FORMAT_NAME), line)
  intercept(t, 'fsyncSync', () => {
    throw EIO
  })
  t.throws(() => upgradeFormat(dir), EIO)
  t.equal(fs.readFileSync(join(dir, FORMAT_NAME), 'latin1'), line)
})
