// The scrub's check of LMDB's free list. It holds no read transaction between two steps, and reads directly from the
// device where it can, so that the kernel's cache keeps the server's working set.

import { constants } from 'node:fs'
import { hasCode, withFile } from '../base/durable-file.js'
import { FreeListCheck } from '../storage/lmdb/free-list-check.js'
import { intactMetas } from '../storage/lmdb/meta-pages.js'
import type { WalkHost } from './store-walk.js'

const LEAVES_PER_STEP = 256

type Host = Pick<WalkHost, 'environment' | 'read'>

/** Yields after each step. @throws CorruptionError */
export function* scrubFreeList(host: Host, leavesPerStep = LEAVES_PER_STEP): Generator<void, void, undefined> {
  try {
    yield* steps(host, leavesPerStep, true)
  } catch (error) {
    if (!hasCode(error, 'EINVAL')) throw error
    yield* steps(host, leavesPerStep, false)
  }
}

function* steps(host: Host, leavesPerStep: number, isDirect: boolean): Generator<void, void, undefined> {
  const { path } = host.environment
  let check: FreeListCheck | undefined
  const advance = (fd: number): boolean => {
    const [meta] = withFile(path, 'r', cached => intactMetas(path, cached))
    check ??= new FreeListCheck(fd, meta, isDirect)
    const before = check.bytesRead
    let leaves = 0
    const isDone = check.advance(fd, () => ++leaves >= leavesPerStep, meta)
    host.read?.(check.bytesRead - before)
    return isDone
  }
  for (let isDone = false; !isDone; yield) {
    // The transaction keeps the server from reusing the pages of this commit and of all later ones.
    const transaction = host.environment.beginRead()
    try {
      isDone = withFile(path, constants.O_RDONLY | (isDirect ? constants.O_DIRECT : 0), advance)
    } finally {
      transaction.done()
      host.environment.refresh()
    }
  }
}
