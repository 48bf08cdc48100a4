// The writer lists a timeline once, and finds deleted files with a bounded number of requests at a time.

import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Listing } from '../../../src/archive/listing.js'
import { tempDir } from '../../support/temp-dir.js'

t.test('a listing', async t => {
  const [archive, name] = [tempDir(t), '00000000-00000000-1']
  const files = Array.from({ length: 250 }, (_, i) => `${i}-1.base`)
  const path = (file: string): string => join(archive, name, file)
  mkdirSync(join(archive, name))
  for (const file of files) writeFileSync(path(file), '')
  const listing = new Listing(archive, name)
  await listing.timeline()
  listing.drop(files[0])
  for (const file of files) rmSync(path(file))
  t.equal((await listing.timeline()).bases.length, 249, 'is remembered')
  await listing.checkSome()
  t.equal(listing.lost.length, 100, 'is checked in parts')
  await listing.checkSome()
  await listing.checkSome()
  t.same(listing.lost.toSorted(), files.slice(1).sort(), 'does not miss what the writer deleted itself')
})
