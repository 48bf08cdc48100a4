// What the simulated disk calls safe is what the tests of power cuts demand of the server.

import { join } from 'node:path'
import t from 'tap'
import { tempDir } from '../support/temp-dir.js'
import { SimulatedDisk } from './simulated-disk.js'

t.test('a write is safe once its own file and the name of that are synced, or the file is removed', async t => {
  const folder = tempDir(t)
  const disk = new SimulatedDisk()
  const unsafe = (): number => disk.operations.length - disk.safeOperations(disk.operations.length)
  const syncDirectory = () => new Promise(resolve => disk.syncDirectory(folder, resolve))
  const [older, newer] = ['older', 'newer'].map(name => disk.create(join(folder, name)))
  disk.writeHeader(older, Buffer.from('a'))
  disk.syncNow(older)
  t.equal(unsafe(), 2, 'not while the name may be lost')
  await syncDirectory()
  t.equal(unsafe(), 0)

  disk.writeHeader(older, Buffer.from('b'))
  disk.writeHeader(newer, Buffer.from('c'))
  disk.syncNow(older)
  t.equal(unsafe(), 2, 'the sync of one file does nothing for another')
  disk.fails = kind => kind === 'sync'
  disk.syncNow(newer)
  disk.fails = () => false
  disk.syncNow(newer)
  t.equal(unsafe(), 4, 'a later sync does not bring what a failed one has lost')
  for (const fd of [older, newer]) disk.close(fd)
  disk.remove(join(folder, 'newer'))
  t.equal(unsafe(), 0)
})
