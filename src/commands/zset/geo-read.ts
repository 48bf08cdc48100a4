// GEOPOS, GEOHASH and GEODIST: the positions of given members.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { geohashText, positionOf } from '../../base/geohash.js'
import type { Reply } from '../../resp/reply.js'
import { distanceBetween } from '../../types/geo/area.js'
import { parseKeyAndMembers } from '../shared/collection-rows.js'
import type { Args } from '../table/args.js'
import { Flag, keysAt, withDefaults } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { parseUnit } from './geo-options.js'
import { zsetAt } from './zset-store.js'

const defineGeoCommand = withDefaults({
  flags: Flag.ReadOnly,
  keys: keysAt(['RO', 'access'], 1),
  group: 'geo',
  since: '3.2.0',
  complexity: 'O(log N) for each member',
})

export function replyPosition(reply: Reply, score: number | undefined): void {
  if (score === undefined) return reply.nullArray()
  const { longitude, latitude } = positionOf(score)
  reply.array(2)
  reply.double(longitude)
  reply.double(latitude)
}

function replyGeohash(reply: Reply, score: number | undefined): void {
  if (score === undefined) reply.nullBulk()
  else reply.latin1(geohashText(positionOf(score)))
}

function lookupCommand(name: string, summary: string, write: typeof replyPosition): CommandSpec<never> {
  return defineGeoCommand({
    name,
    arity: -2,
    summary,
    parse: parseKeyAndMembers,
    run(ctx, { key, members }) {
      const zset = zsetAt(ctx, key)
      ctx.reply.array(members.length)
      for (const member of members) write(ctx.reply, zset?.scoreOf(member))
    },
  })
}

const geodist = defineGeoCommand({
  name: 'geodist',
  arity: -4,
  summary: 'The distance between two members.',
  parse(args: Args) {
    if (args.remaining > 4) throw new ReplyError(replyErrors.syntax)
    return { key: args.key(), members: [args.text(), args.text()], unit: args.remaining > 0 ? parseUnit(args) : 1 }
  },
  run(ctx, { key, members, unit }) {
    const zset = zsetAt(ctx, key)
    const [a, b] = members.map(member => zset?.scoreOf(member))
    if (a === undefined || b === undefined) ctx.reply.nullBulk()
    else ctx.reply.latin1((distanceBetween(positionOf(a), positionOf(b)) / unit).toFixed(4))
  },
})

export const geoReaders: readonly CommandSpec<never>[] = [
  lookupCommand('geopos', 'The longitude and latitude of members.', replyPosition),
  lookupCommand('geohash', 'The standard geohash strings of members.', replyGeohash),
  geodist,
]
