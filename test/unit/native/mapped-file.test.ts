import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { MAPPED_BYTES_MIN, mappedFile } from '../../../src/native/mapped-file.js'
import { noise } from '../../support/seeded.js'
import { tempDir } from '../../support/temp-dir.js'

t.test('the bytes are those of the file, short or long, also when it is deleted', async t => {
  const path = join(tempDir(t), 'file')
  for (const length of [0, 100, MAPPED_BYTES_MIN + 1]) {
    const written = noise(length)
    writeFileSync(path, written)
    const read = mappedFile(path)
    rmSync(path)
    t.ok(read.equals(written), `${length} bytes`)
  }
  t.throws(() => mappedFile(path), { code: 'ENOENT' })
})
