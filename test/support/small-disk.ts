// A file system of a few megabytes for one test: a tmpfs in a mount namespace of its own, so that it needs no rights
// outside and goes with the process that holds it. The test reaches it from outside through /proc.
// With SMALL_DISK=ext4, xfs or btrfs, it is an image of that file system instead, which needs root.

import { execFileSync } from 'node:child_process'
import { appendFileSync, mkdirSync, rmSync, statfsSync } from 'node:fs'
import { join } from 'node:path'
import { isOutOfSpace } from '../../src/base/durable-file.js'
import { defaultReserve } from '../../src/storage/disk/space-policy.js'
import { mountNamespace } from './mount-namespace.js'
import { tempDir } from './temp-dir.js'
import type { Teardown } from './temp-dir.js'

export const FILE_SYSTEM = process.env.SMALL_DISK || 'tmpfs'
const MIB = 1 << 20
/** XFS and Btrfs cannot be much smaller than this, so an image has a hidden file that takes the surplus. */
const IMAGE_EXTRA_MIB = 320
/** XFS refuses to allocate the last half MiB that it reports as free. On a real disk, the reserve is far larger. */
export const UNUSABLE_BYTES = FILE_SYSTEM === 'xfs' ? MIB : 0
const MKFS_FLAGS: Readonly<Record<string, string>> = { ext4: '-m 0 -b 4096' }

export interface SmallDisk {
  /** The folder as programs on the inside name it. */
  readonly inside: string
  /** The same as the test names it. */
  readonly outside: string
  /** Runs a program on the inside, see StartOptions.through. */
  readonly through: readonly string[]
  /** Leaves `bytes` free by a file of its own; `release()` removes that. */
  fill(bytes: number): void
  release(): void
  /** Mounts it again with these options: 'ro', 'size=40m'. */
  remount(options: string): void
}

/**
 * Undefined, with the reason as a comment, where the system allows no such thing.
 * @param inside the folder that it is mounted on
 */
export async function smallDisk(
  t: Teardown & { comment(text: string): void },
  megabytes: number,
  inside = tempDir(t),
): Promise<SmallDisk | undefined> {
  const options = process.getuid?.() === 0 ? [] : ['-r']
  const stay = `exec tail --pid=${process.pid} -f /dev/null`
  const home = FILE_SYSTEM === 'tmpfs' ? undefined : tempDir(t)
  const mount = home === undefined ? `mount -t tmpfs -o size=${megabytes}m tmpfs "$1"` : mountImage(home, megabytes)
  const space = await mountNamespace(t, 'small disk', options, `${mount} && echo mounted && ${stay}`, inside)
  if (space === undefined) return undefined
  const outside = join(`/proc/${space.pid}/root`, inside)
  const filler = join(outside, 'filler')
  const through = [...space.through]
  if (home !== undefined) {
    const surplusBytes = freeBytes(outside) - megabytes * MIB - UNUSABLE_BYTES
    space.run('fallocate', '-l', String(surplusBytes), join(home, 'root/surplus'))
    through.push('env', `MILLRACE_DEFAULT_DISK_RESERVE_BYTES=${defaultReserve(megabytes * MIB) + UNUSABLE_BYTES}`)
  }
  return {
    inside,
    outside,
    through,
    fill(bytes) {
      append(filler, Math.max(freeBytes(outside) - bytes, 0))
      // The count of free blocks is inexact, and a sync can free blocks that were set aside for pending writes.
      for (let round = 0; round < 2; round++) {
        while (bytes === 0 && append(filler, 4096));
        freeBytes(outside)
      }
    },
    release() {
      rmSync(filler, { force: true })
      freeBytes(outside)
    },
    remount: mountOptions => space.run('mount', '-o', `remount,${mountOptions}`, inside),
  }
}

/** False if the disk is full. */
function append(path: string, bytes: number): boolean {
  try {
    appendFileSync(path, Buffer.alloc(bytes))
    return true
  } catch (error) {
    if (isOutOfSpace(error)) return false
    throw error
  }
}

/** The shell commands that put an empty directory of a new image at $1. The loop device ends with the namespace. */
function mountImage(home: string, megabytes: number): string {
  mkdirSync(join(home, 'root'))
  return [
    `cd "${home}"`,
    `truncate -s ${megabytes + IMAGE_EXTRA_MIB}M image`,
    `mkfs.${FILE_SYSTEM} -q ${MKFS_FLAGS[FILE_SYSTEM] ?? ''} image`,
    'mount -o loop image root',
    'mkdir root/disk',
    'mount --bind root/disk "$1"',
  ].join(' && ')
}

/** Syncs an image first, which settles its count and makes the next write to a mapped page fault again. */
function freeBytes(path: string): number {
  if (FILE_SYSTEM !== 'tmpfs') execFileSync('sync', ['-f', path])
  const { bavail, bsize } = statfsSync(path)
  return bavail * bsize
}
