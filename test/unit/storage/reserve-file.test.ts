// The reserve file counts its blocks, and gives them to small writes.

import { truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ReserveFile } from '../../../src/storage/disk/reserve-file.js'
import { tempDir } from '../../support/temp-dir.js'

const MIB = 1 << 20

t.test('holes do not count, and the next resize fills them', async t => {
  const dir = tempDir(t)
  for (const target of [MIB / 2, MIB, 2 * MIB]) {
    writeFileSync(join(dir, 'reserve'), '')
    truncateSync(join(dir, 'reserve'), MIB)
    const reserve = new ReserveFile(dir)
    t.same([reserve.bytes, reserve.resize(target), reserve.bytes], [0, true, target])
  }
})

t.test('a write draws only what it needs, and fails when nothing is left', async t => {
  const reserve = new ReserveFile(tempDir(t))
  reserve.resize(MIB)
  const needing = (bytes: number, code: string) => () => {
    if (MIB - reserve.bytes < bytes) throw Object.assign(new Error(code), { code })
  }
  t.throws(() => reserve.drawFor(needing(1, 'EIO')), { code: 'EIO' })
  reserve.drawFor(needing(10_000, 'ENOSPC'))
  t.equal(MIB - reserve.bytes, 12_288)
  t.throws(() => reserve.drawFor(needing(2 * MIB, 'ENOSPC')), { code: 'ENOSPC' })
})
