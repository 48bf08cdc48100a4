import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { UsageError } from '../../../src/base/errors.js'
import { DataDirectory, upgradeFormat } from '../../../src/storage/data-directory.js'
import { temporaryFolder } from './wal/journal-fixture.js'

t.test('a new folder is made, formatted, and opened again', async t => {
  const path = join(temporaryFolder(t), 'deep', 'data')
  const folder = new DataDirectory(path)
  t.same(readdirSync(path).sort(), ['FORMAT', 'LOCK', 'journal', 'store'])
  t.equal(readFileSync(join(path, 'FORMAT'), 'latin1'), 'millrace data folder, version 19\n')
  t.equal(folder.fileBytes, 0)
  folder.release()
  new DataDirectory(path).release()
})

t.test('a folder with files of others is refused and nothing is written into it', async t => {
  const path = temporaryFolder(t)
  writeFileSync(join(path, 'letter.txt'), 'dear')
  t.throws(
    () => new DataDirectory(path),
    new UsageError(
      `The folder ${path} is not empty and not a Millrace data folder (it holds "letter.txt"). ` +
        'Choose a new or empty one with --dir.',
    ),
  )
  t.same(readdirSync(path), ['letter.txt'])
})

t.test('a folder that the system lets nobody write to is refused with the reason', async t => {
  const path = join(temporaryFolder(t), 'data')
  new DataDirectory(path).release()
  // In place of the lock file stands something that cannot be opened as one.
  rmSync(join(path, 'LOCK'))
  mkdirSync(join(path, 'LOCK'))
  t.throws(
    () => new DataDirectory(path),
    new UsageError(`The data folder ${path} cannot be read and written: illegal operation on a directory (EISDIR).`),
  )
})

t.test('the empty root of a fresh file system is taken', async t => {
  const path = temporaryFolder(t)
  mkdirSync(join(path, 'lost+found'))
  t.doesNotThrow(() => new DataDirectory(path).release())
})

t.test('an unknown version, a FORMAT that is not ours, and a file in place of the folder are refused', async t => {
  const path = temporaryFolder(t)
  writeFileSync(join(path, 'FORMAT'), 'millrace data folder, version 20\n')
  t.throws(() => new DataDirectory(path), /has format version 20; this program reads versions 1 to 19\.$/)
  writeFileSync(join(path, 'FORMAT'), 'tar\n')
  t.throws(() => new DataDirectory(path), /is not that of a Millrace data folder\.$/)
  t.throws(() => new DataDirectory(join(path, 'FORMAT')), UsageError)
})

t.test('a FORMAT that a crash left between one digit and two still opens, and is then completed', async t => {
  for (const torn of ['9\n\0', '10']) {
    const path = temporaryFolder(t)
    new DataDirectory(path).release()
    writeFileSync(join(path, 'FORMAT'), `millrace data folder, version ${torn}`)
    new DataDirectory(path).release()
    upgradeFormat(path)
    t.equal(readFileSync(join(path, 'FORMAT'), 'latin1'), 'millrace data folder, version 19\n')
  }
})
