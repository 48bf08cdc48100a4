// The time limit of the installs in these tests, with a stand-in for npm.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { run } from './project.js'

t.test('an install that hangs is ended with its children, and tried again', SLOW, async t => {
  const dir = tempDir(t)
  // The child holds the output open, so the first attempt lasts until the child has ended too.
  const npm = '#!/bin/sh\n[ -e tried ] || { : >tried; sleep 3600; exit 1; }\necho installed\n'
  writeFileSync(join(dir, 'npm'), npm, { mode: 0o755 })
  t.equal(run(dir, ['sh', '-c', './npm install && echo done'], {}, 10).stdout, 'installed\ndone\n')
})
