// Version 1 stores whose last checkpoint overlapped a group's first delivery, or the deletion of a stream.

import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { isUsable, isWhole } from '../../../../src/cli/admin/check.js'
import { checkDirectory } from '../../../../src/cli/admin/directory-check.js'
import { repairDirectory } from '../../../../src/cli/admin/repair.js'
import { Environment } from '../../../../src/storage/lmdb/environment.js'
import { decodePosition, POSITION, POSITION_KEY } from '../../../../src/storage/lmdb/store-position.js'
import { putU48, Table } from '../../../../src/storage/row.js'
import { joinSections } from '../../../../src/types/stream/row-sections.js'
import { startInProcess } from '../../../support/in-process.js'
import { SLOW } from '../../../support/slow.js'
import { tempDir } from '../../../support/temp-dir.js'
import { putRow } from '../../../support/stored-row.js'

const VERSION_1_BYTES = 22
const SILENT = { out: () => undefined, err: () => undefined }
const check = (dir: string) => checkDirectory(dir, SILENT)
t.setTimeout(300_000)

/** Runs the commands on a server that then stops cleanly. */
async function run(t: Test, dir: string, ...commands: string[]): Promise<string[]> {
  const { server, connect } = await startInProcess(t, dir, { packedMaxBytes: 0 })
  const replies = await (await connect()).lines(commands)
  await server.close({ now: true })
  return replies
}

/** Changes the first record whose key begins with `prefix`. */
async function rewrite(dir: string, table: Table, prefix: Buffer, change: (value: Buffer) => Buffer): Promise<void> {
  const environment = new Environment(join(dir, 'store'))
  const [{ key, value }] = environment.scan(table, prefix)
  putRow(environment, table, key, change(value))
  await environment.close()
}

t.test('ids that only a record refers to are reported, and never allocated again', SLOW, async t => {
  const dir = tempDir(t)
  // The last two ids go to the trees of the group and of its consumer, which end up without pages.
  await run(
    t,
    dir,
    'XADD s 1 n 1',
    'XGROUP CREATE s g 0',
    'XREADGROUP GROUP g c STREAMS s >',
    'XCLAIM s g c 0 1',
    'XACK s g 1',
  )
  await rewrite(dir, Table.Server, POSITION_KEY, position => {
    putU48(position, POSITION.NEXT_ID, decodePosition(position).nextId - 2)
    position.writeUInt32BE(1, POSITION.VERSION)
    return position.subarray(0, VERSION_1_BYTES)
  })
  const report = await check(dir)
  t.match(report.store.findings, [{ what: /^id 4 is in use before/ }, { what: /^id 5 is in use before/ }])
  t.same([isWhole(report), isUsable(report)], [false, true])

  const repaired = join(tempDir(t), 'repaired')
  await repairDirectory(dir, repaired, SILENT)
  t.same((await check(repaired)).store.findings, [])

  await run(t, dir, 'XADD other 7 n 7', 'XADD s 2 n 2', 'XREADGROUP GROUP g c STREAMS s >')
  t.same((await check(dir)).store.findings, [])
  t.match(await run(t, dir, 'XRANGE other - +', 'XPENDING s g - + 9 c'), [/^\*1\r.*7-0/s, /^\*1\r.*2-0/s])
})

t.test('a producer that was stored without its IDs is reported, and costs no entry', async t => {
  const dir = tempDir(t)
  await run(t, dir, 'XADD s IDMP p a * n 1')
  const nothing = Buffer.alloc(0)
  await rewrite(dir, Table.Parts, nothing, () => joinSections(Buffer.of(1), [Buffer.from('p'), nothing]))
  t.match((await check(dir)).store.findings, [{ key: 's', what: /lost its idempotent IDs/, recoverable: true }])
  t.same(await run(t, dir, 'COPY s t', 'DEL s', 'XLEN t'), [':1\r\n', ':1\r\n', ':1\r\n'])
  t.same((await check(dir)).store.findings, [])
})
