// A Btrfs of 2 GiB for one test. It needs root and btrfs-progs.

import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { mountNamespace } from '../support/mount-namespace.js'
import { tempDir } from '../support/temp-dir.js'

export async function btrfs(t: Test, profile: string) {
  const home = tempDir(t)
  mkdirSync(join(home, 'root'))
  const script = `cd "$1" && truncate -s 2G image && mkfs.btrfs -q -m dup -d ${profile} image &&
    mount -o loop image root && echo mounted && exec tail --pid=${process.pid} -f /dev/null`
  const space = await mountNamespace(t, 'Btrfs image', [], script, home)
  if (space === undefined) return undefined
  return {
    path: (name: string) => join(`/proc/${space.pid}/root`, home, 'root', name),
    addRedundancy: () => space.run('btrfs', 'balance', 'start', '-dconvert=dup', join(home, 'root')),
  }
}
