// Refuses a request that is too large to execute, before any part of it runs.

import { constants } from 'node:buffer'
import { replyErrors } from '../base/errors.js'
import { fitsInHeap } from '../base/working-memory.js'
import type { Request } from '../resp/request.js'

export const UNCHECKED_REQUEST_BYTES = 256 * 1024
/** Keys, names and options become strings; the margin leaves room for quoting one in a message. */
export const TEXT_BYTES_MAX = constants.MAX_STRING_LENGTH - 4096
/** Estimated heap bytes that a command spends on an argument, without its characters. */
const ARGUMENT_BYTES = 128
const WORD_BYTES_MAX = 16

type Positions = (at: number, request: Request) => boolean

/** The error reply for a request that cannot be executed; undefined when it can. */
export function sizeRefusal(request: Request): string | undefined {
  const name = request.lengths[0] > WORD_BYTES_MAX ? '' : request.text(0).toLowerCase()
  const isBinary = BINARY_VALUES.get(name)
  let heapBytes = request.argc * ARGUMENT_BYTES
  for (let i = 0; i < request.argc; i++) {
    if (isBinary?.(i, request)) continue
    if (request.lengths[i] > TEXT_BYTES_MAX) return `ERR argument ${i} is longer than ${TEXT_BYTES_MAX} bytes`
    heapBytes += request.lengths[i]
  }
  return fitsInHeap(heapBytes) ? undefined : replyErrors.noMemory
}

/** By command: the positions at which a long argument stays in buffers. */
const BINARY_VALUES = new Map<string, Positions>()

function binary(commands: string, positions: Positions): void {
  for (const command of commands.split(' ')) BINARY_VALUES.set(command, positions)
}

binary('echo ping', at => at === 1)
binary('set setnx getset append publish spublish lpos', at => at === 2)
binary('setex psetex setrange restore lset lrem hsetnx', at => at === 3)
binary('lpush rpush lpushx rpushx', at => at >= 2)
binary('linsert', at => at >= 3)
binary('xadd xjobadd', (at, { argc }) => at >= 4 && (argc - at) % 2 === 1)
binary(
  'eval evalsha eval_ro evalsha_ro fcall fcall_ro',
  (at, request) => at >= 3 && request.lengths[2] <= WORD_BYTES_MAX && at >= 3 + Number(request.text(2)),
)
binary('mset msetnx', at => at >= 2 && at % 2 === 0)
binary('hset hmset', at => at >= 3 && at % 2 === 1)
