// How much address space LMDB's memory map gets. lmdb crashes when the system refuses the map, so it is tried first.

import { constants } from 'node:os'
import { withFile } from '../../base/durable-file.js'
import { UsageError } from '../../base/errors.js'
import { spareAddressSpace } from '../../base/process-limits.js'
import { addon } from '../../native/addon.js'
import { fileBytes } from '../disk/volume.js'
import { systemErrorText } from '../system-error.js'

const MIB = 1 << 20
/** Address space only: the file grows as needed, and so does the map, should that be full. */
const GROWTH_BYTES_MAX = 2 ** 40
const GROWTH_BYTES_MIN = 16 * MIB
/** Under `ulimit -v`: left for the checkpoint thread's isolate and allocator. */
const THREAD_BYTES = 256 * MIB

/**
 * The file's size plus room to grow: at most half of what `ulimit -v` leaves, and halved until the kernel grants it.
 * @param path data.mdb
 * @param probePath an existing file on its file system
 * @throws UsageError when the file does not fit
 */
export function mapSizeFor(path: string, probePath: string, writable: boolean): number {
  const stored = fileBytes(path)
  const spare = spareAddressSpace() - stored
  const wanted = Math.min((spare - (writable ? THREAD_BYTES : 0)) / 2, GROWTH_BYTES_MAX)
  if (wanted < GROWTH_BYTES_MIN) {
    const missing = Math.ceil((2 * THREAD_BYTES - spare) / MIB)
    throw new UsageError(`The address space limit (ulimit -v) is too low to map ${path}: raise it by ${missing} MiB.`)
  }
  for (let growth = wanted; ; growth /= 2) {
    const bytes = Math.ceil((stored + growth) / MIB) * MIB
    const result = probe(probePath, bytes)
    if (result === 0) return bytes
    if (growth / 2 >= GROWTH_BYTES_MIN) continue
    const reason = result === -constants.errno.ENOMEM ? 'the address space is too small' : systemErrorText(result)
    throw new UsageError(`The file ${path} cannot be mapped into memory (${bytes / MIB} MiB): ${reason}.`)
  }
}

/** LMDB enlarges a full map by mapping twice the size beside it. */
export function canGrowMap(path: string, mapBytes: number): boolean {
  return spareAddressSpace() === Infinity && probe(path, 2 * mapBytes) === 0
}

function probe(path: string, bytes: number): number {
  return withFile(path, 'r', fd => addon.probeFileMap(fd, bytes))
}
