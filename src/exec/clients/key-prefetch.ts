// Among many keys a command mostly waits for memory: for the table, then the key, then its value, one after another.
// Of a pipeline, and of clients that are heard together, the next keys are known, and a processor waits for many places
// at once when it is asked for them in a short loop. A hint only: it takes each first argument for a key, loads no row
// and changes nothing. Used by: session.

import { Request } from '../../resp/request.js'
import { parseOne } from '../../resp/request-parser.js'
import type { Database } from '../../keyspace/database.js'
import { hashBytes } from '../../keyspace/key-hash.js'

/** Fewer keys are in the processor's caches anyway. */
export const KEYS_MIN = 8192
const COMMANDS_MAX = 16
/** Nothing is parsed twice beyond this: long commands have other costs. */
const BYTES_MAX = 16 * 1024
/** Commands that pass without a look after one that was of no use. */
export const REST_COMMANDS = 512

const NOTHING = Buffer.alloc(0)
const request = new Request()
const hashes = new Int32Array(COMMANDS_MAX)

/** Looks at the commands in bytes[from, to). Returns how many may run before it is worth calling again. */
export function prefetchKeys(db: Pick<Database, 'size' | 'prefetch'>, bytes: Buffer, from: number, to: number): number {
  if (db.size < KEYS_MIN) return REST_COMMANDS
  const end = Math.min(to, from + BYTES_MAX)
  let commands = 0
  let keys = 0
  for (let at = from; commands < COMMANDS_MAX && (at = parseOne(bytes, at, request, end)) > 0; commands++) {
    if (request.argc < 2) continue
    const hash = hashBytes(bytes, request.starts[1], request.lengths[1])
    if (keys === 0 || hash !== hashes[keys - 1]) hashes[keys++] = hash
  }
  request.buffer = NOTHING
  if (keys < 2) return commands > 2 ? REST_COMMANDS : commands
  db.prefetch(hashes, keys)
  return commands
}
