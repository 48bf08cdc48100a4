// The installation of system packages, with a stand-in for apt-get.

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { ROOT, run } from './project.js'

function install(dir: string, aptGet: string): string {
  writeFileSync(join(dir, 'apt-get'), `#!/bin/sh\ncd '${dir}'\necho $1 >>calls\n${aptGet}\n`, { mode: 0o755 })
  const program = "import('./scripts/install/apt.mjs').then(apt => apt.aptInstall(['make'], 'to build'))"
  return run(ROOT, [process.execPath, '-e', program], { PATH: dir }).stderr
}

t.test("the update and the install wait for apt's lock, and say so", SLOW, async t => {
  const dir = tempDir(t)
  const lockedOnce = '[ -e $1 ] || { : >$1; echo "E: Could not get lock /$1. It is held by process 7" >&2; exit 100; }'
  t.match(install(dir, lockedOnce), /waiting .*\/update.*\n.*waiting .*\/install.* process 7/)
  t.equal(readFileSync(join(dir, 'calls'), 'utf8'), 'update\nupdate\ninstall\ninstall\n')
})

t.test('another failure is not retried, and ends only the install', async t => {
  const dir = tempDir(t)
  t.throws(() => install(dir, 'echo "E: $1 is broken" >&2; exit 100'), /install is broken[^]*to build failed \(100\)/)
  t.equal(readFileSync(join(dir, 'calls'), 'utf8'), 'update\ninstall\n')
})
