// Exclusive lock on an open file.

import { addon } from './addon.js'

/**
 * 0, or -errno; -EWOULDBLOCK (-11) when somebody else holds it. Gone when the descriptor is closed or the process ends.
 */
export type LockFile = (fd: number) => number

export const lockFile: LockFile = addon.lockFile
