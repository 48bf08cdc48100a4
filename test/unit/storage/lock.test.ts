import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { UsageError } from '../../../src/base/errors.js'
import { DirectoryLock } from '../../../src/storage/lock.js'
import { temporaryFolder } from './wal/journal-fixture.js'

t.test('a second server on the folder is refused, in this process and in another', async t => {
  const path = temporaryFolder(t)
  const folder = new DirectoryLock(path)
  t.throws(
    () => new DirectoryLock(path),
    new UsageError(`The data folder ${path} is in use by the process ${process.pid}.`),
  )
  folder.release()
  new DirectoryLock(path).release()
})

t.test('without the addon the process id in the file tells whether the lock is stale', async t => {
  const path = temporaryFolder(t)
  const fd = openSync(join(path, 'LOCK'), 'w')
  const owner = spawn('cat', { stdio: ['pipe', fd, 'ignore'] })
  t.teardown(() => void owner.kill())
  closeSync(fd)
  const start = readFileSync(`/proc/${owner.pid}/stat`, 'latin1').split(') ')[1].split(' ')[19]
  writeFileSync(join(path, 'LOCK'), `${owner.pid} ${start}\n`)
  t.throws(() => new DirectoryLock(path), /is in use by the process/)
  writeFileSync(join(path, 'LOCK'), `${owner.pid} 1\n`)
  t.doesNotThrow(() => new DirectoryLock(path).release(), 'the process id was used again by another process')
})

t.test('a killed server leaves no lock behind', async t => {
  const path = temporaryFolder(t)
  const source = new URL('../../../src/storage/lock.ts', import.meta.url).href
  const hold = `new m.DirectoryLock(${JSON.stringify(path)}); console.log('held')`
  const code = `import(${JSON.stringify(source)}).then(m => { ${hold} })`
  const loader = import.meta.resolve('tsx')
  const child = spawn(process.execPath, ['--import', loader, '-e', `${code}; setInterval(() => 0, 1000)`])
  await once(child.stdout, 'data')
  t.throws(
    () => new DirectoryLock(path),
    new UsageError(`The data folder ${path} is in use by the process ${child.pid}.`),
  )
  const ended = once(child, 'exit')
  child.kill('SIGKILL')
  // Without a turn of the event loop nobody asks for its exit status.
  while (!/^State:\s+Z[^]*^Threads:\s+1$/m.test(readFileSync(`/proc/${child.pid}/status`, 'latin1')));
  t.notOk(DirectoryLock.isHeld(path), 'not even while it is a zombie')
  await ended
  t.doesNotThrow(() => new DirectoryLock(path).release())
})
