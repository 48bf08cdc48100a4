// A reader that may not write LMDB's reader table, as on a read-only mount, keeps no pages in place.

import { chmodSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Environment } from '../../../../src/storage/lmdb/environment.js'
import { idKey, Table } from '../../../../src/storage/row.js'
import { tempDir } from '../../../support/temp-dir.js'

const NOBODY = 65_534

function openWithoutTable(dir: string): Environment {
  const user = process.geteuid!()
  chmodSync(join(dir, 'data.mdb'), 0o644)
  chmodSync(dir, 0o555)
  // Root ignores the modes.
  if (user === 0) process.seteuid!(NOBODY)
  try {
    return new Environment(dir, 'read')
  } finally {
    process.seteuid!(user)
    chmodSync(dir, 0o700)
  }
}

t.test('a reader without the reader table fails once a writer may have taken its pages', async t => {
  const writer = new Environment(tempDir(t))
  const states = [0, 1, 2].map(i => {
    writer.tables[Table.Metadata].putSync(idKey(1), Buffer.of(i))
    return readFileSync(join(writer.dir, 'data.mdb'))
  })
  await writer.close()
  const closeAfter = (commits: number, open: (dir: string) => Environment): Promise<void> => {
    const dir = tempDir(t)
    writeFileSync(join(dir, 'data.mdb'), states[0])
    const reader = open(dir)
    writeFileSync(join(dir, 'data.mdb'), states[commits], { flag: 'r+' })
    return reader.close()
  }
  await t.resolves(closeAfter(2, dir => new Environment(dir, 'read')))
  await t.resolves(closeAfter(0, openWithoutTable))
  await t.resolves(closeAfter(1, openWithoutTable))
  await t.rejects(closeAfter(2, openWithoutTable), /cannot be trusted.*write access to \S+lock\.mdb/)
})
