// Tells corruption from LMDB's other errors. A corrupt node is rebuilt from its peers, so only bad bytes may count.

import { constants } from 'node:os'
import { isAllocationFailure } from '../../base/allocation.js'
import { CorruptionError, StoreError } from '../../base/errors.js'

const MDB_PANIC = -30795
const MDB_CORRUPTED = -30796
const CORRUPTION_CODES: ReadonlySet<unknown> = new Set([
  -30797, // MDB_PAGE_NOTFOUND
  MDB_CORRUPTED,
  -30793, // MDB_INVALID
  -30787, // MDB_CURSOR_FULL: branch pages form a cycle
  -30784, // MDB_INCOMPATIBLE: a table's record has wrong flags
  -30782, // MDB_BAD_TXN: a read transaction gives it once it has met one of the others
  -30780, // MDB_BAD_DBI: a table's record is gone
  -30779, // MDB_PROBLEM: a node has wrong flags
])

/** Whether LMDB has met a page that makes no sense, or the binding a length that no key or value has. */
export function isCorruption(error: unknown): boolean {
  if (!(error instanceof Error) || isAllocationFailure(error)) return false
  return CORRUPTION_CODES.has(codeOf(error)) || error instanceof RangeError || error.message.startsWith('Invalid key')
}

/**
 * Runs a step of a write transaction that only frees space, such as the removal of a row that nothing refers to. A step
 * that reaches a corrupt page is skipped, and the transaction continues. Returns whether the step was done.
 */
export function unlessPageIsCorrupt(step: () => unknown): boolean {
  try {
    step()
    return true
  } catch (error) {
    if (codeOf(error) === MDB_CORRUPTED) return false
    throw error
  }
}

/**
 * Whether LMDB has disabled the environment, as it does after a failed write of a meta page. The binding reports a
 * transaction that it cannot renew as EINVAL.
 */
export function isDisabled(error: unknown): boolean {
  const code = codeOf(error instanceof StoreError ? error.cause : error)
  return code === MDB_PANIC || code === constants.errno.EINVAL
}

/** What to throw for an error of a read. @param what the row or table, as the subject of a sentence */
export function readError(what: string, cause: unknown): unknown {
  if (!(cause instanceof Error) || cause instanceof CorruptionError || cause instanceof StoreError) return cause
  if (isAllocationFailure(cause)) return cause
  if (isCorruption(cause)) {
    return new CorruptionError(`${what} cannot be read (${cause.message}): the store is damaged there.`, { cause })
  }
  const reason = isDisabled(cause) ? 'LMDB refuses all access after a failed write' : cause.message
  return new StoreError(`${what} cannot be read: ${reason}.`, { cause })
}

function codeOf(error: unknown): unknown {
  return (error as { code?: unknown } | undefined)?.code
}
