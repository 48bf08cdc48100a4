// Btrfs updates the free space that statfs reports only when it commits, which it does every 30 s.

import { rmSync, writeFileSync } from 'node:fs'
import t from 'tap'
import { showFreedBlocks, volumeOf } from '../../src/storage/disk/volume.js'
import { ReserveFile } from '../../src/storage/disk/reserve-file.js'
import { SLOW } from '../support/slow.js'
import { btrfs } from './btrfs-image.js'

const MIB = 1 << 20

t.test('free space follows writes, allocations and deletions without waiting for a commit', SLOW, async t => {
  const disk = await btrfs(t, 'single')
  if (disk === undefined) return
  const dir = disk.path('.')
  const before = volumeOf(dir).freeBytes
  const takenMiB = () => Math.round((before - volumeOf(dir).freeBytes) / MIB)
  const reserve = new ReserveFile(dir)

  writeFileSync(disk.path('synced'), Buffer.alloc(4 * MIB), { flush: true })
  t.equal(takenMiB(), 4)
  writeFileSync(disk.path('dirty'), Buffer.alloc(2 * MIB))
  t.equal(takenMiB(), 6)
  reserve.resize(MIB)
  t.equal(takenMiB(), 7)

  rmSync(disk.path('synced'))
  reserve.resize(0)
  showFreedBlocks(dir)
  t.equal(takenMiB(), 2)
})
