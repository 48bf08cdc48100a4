// GEOADD: members of a sorted set whose scores are places.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { geohash52, LATITUDE_MAX, LONGITUDE_MAX } from '../../base/geohash.js'
import type { Position } from '../../base/geohash.js'
import type { Args } from '../table/args.js'
import { defineCommand, Flag, keysAt } from '../table/spec.js'
import { parseAddOptions, runAdd, takeMembers } from './zset-add.js'
import type { AddOptions } from './zset-add.js'

function parseGeoadd(args: Args): AddOptions {
  const options = parseAddOptions(args, 'geoadd')
  if (args.remaining === 0 || args.remaining % 3 !== 0 || (options.onlyNew && options.onlyOld)) {
    throw new ReplyError(replyErrors.syntax)
  }
  return takeMembers(args, options, () => {
    const { longitude, latitude } = parsePosition(args)
    return geohash52(longitude, latitude)
  })
}

export function parsePosition(args: Args): Position {
  const longitude = args.double()
  const latitude = args.double()
  if (Math.abs(longitude) > LONGITUDE_MAX || Math.abs(latitude) > LATITUDE_MAX) {
    throw new ReplyError(`ERR invalid longitude,latitude pair ${shown(longitude)},${shown(latitude)}`)
  }
  return { longitude, latitude }
}

/** As C's %f. */
function shown(degrees: number): string {
  return Number.isFinite(degrees) ? degrees.toFixed(6) : degrees > 0 ? 'inf' : '-inf'
}

export const geoadd = defineCommand({
  name: 'geoadd',
  arity: -5,
  flags: Flag.Write | Flag.DenyOom,
  indexCopies: 1,
  keys: keysAt(['RW', 'update'], 1),
  group: 'geo',
  since: '3.2.0',
  summary: 'Adds members to a sorted set, each with its geohash as score.',
  complexity: 'O(log N) for each member',
  parse: parseGeoadd,
  run: runAdd,
})
