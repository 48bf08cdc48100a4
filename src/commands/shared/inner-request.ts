// A command that stands inside another one: COMMAND GETKEYS GET k, ACL DRYRUN user GET k.

import { Request } from '../../resp/request.js'
import type { CommandRenames } from '../table/renames.js'

/** The arguments of `outer` from `from` on, as a request of its own; it lives as long as `outer`. */
export function innerRequest(outer: Request, from: number, renames?: CommandRenames): Request {
  const request = new Request(outer.argc - from)
  request.buffer = outer.buffer
  request.from = outer.from
  request.to = outer.to
  request.argc = outer.argc - from
  request.starts.set(outer.starts.subarray(from, outer.argc))
  request.lengths.set(outer.lengths.subarray(from, outer.argc))
  return renames?.translate(request) ?? request
}
