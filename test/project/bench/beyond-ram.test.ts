import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'

t.test('beyond-ram measures every case, and says what it could not compare with', SLOW, async t => {
  const dir = tempDir(t)
  const args = '--gib 0.001 --seconds 0.1 --no-hold --kvrocks false'.split(' ')
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    ['--import', 'tsx', 'bench/run.ts', 'beyond-ram', '--dir', dir, ...args],
    { encoding: 'utf8' },
  )
  t.equal(status, 0, 'exit status', { stderr })
  t.equal(stdout.match(/^\| [^|]+ \| [1-9][\d,.]* \| - \| - \|/gm)?.length, 11, 'cases with a rate', { stdout })
  t.match(stdout, /inboxes: kvrocks exited with 1 at startup/)
  t.same(readdirSync(dir), [])
})
