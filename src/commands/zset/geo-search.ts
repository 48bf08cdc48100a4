// GEOSEARCH, GEOSEARCHSTORE and the GEORADIUS family. A stored result is journaled as DEL and ZADD, because
// trigonometric functions may round differently where it is replayed.

import { positionOf } from '../../base/geohash.js'
import { formatDouble } from '../../base/numbers.js'
import { partialSort } from '../../base/partial-sort.js'
import { SCORED_BYTES, WorkingMemory } from '../../base/working-memory.js'
import type { Reply } from '../../resp/reply.js'
import type { Request } from '../../resp/request.js'
import { areaAround, polygonArea } from '../../types/geo/area.js'
import { coveringRanges } from '../../types/geo/covering-ranges.js'
import type { ScoredMember, ZsetValue } from '../../types/zset/zset-value.js'
import { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { defineCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec, KeySpec } from '../table/spec.js'
import { parseSearch } from './geo-options.js'
import type { SearchForm, SearchOptions } from './geo-options.js'
import { replyPosition } from './geo-read.js'
import { storeMembers, zsetAt } from './zset-store.js'

/** Members per ZADD effect, and per read of a search that may end early. */
const BATCH = 1024
/** A score and the framing of two arguments. */
const EFFECT_BYTES_PER_MEMBER = 64

interface Match extends ScoredMember {
  readonly meters: number
}

function search(zset: ZsetValue | undefined, options: SearchOptions, memory: WorkingMemory): Match[] {
  const { center, shape, vertices, count, order, anyMatches } = options
  const area = vertices === undefined ? center && shape && areaAround(center, shape) : polygonArea(vertices)
  if (zset === undefined || area === undefined) return []
  const matches: Match[] = []
  const enough = anyMatches ? count : Infinity
  const visit = (member: string, score: number): void => {
    const meters = matches.length < enough ? area.distanceTo(positionOf(score)) : undefined
    if (meters === undefined) return
    memory.charge(2 * SCORED_BYTES + member.length)
    matches.push({ member, score, meters })
  }
  const step = anyMatches ? BATCH : Infinity
  for (const [min, max] of coveringRanges(area)) {
    const end = zset.countBelowScore(max, false)
    for (let rank = zset.countBelowScore(min, false); rank < end && matches.length < enough; rank += step) {
      zset.each(visit, rank, Math.min(rank + step, end))
    }
  }
  const compare = (a: Match, b: Match): number => order * (a.meters - b.meters)
  if (count < matches.length) partialSort(matches, compare, 0, count)
  else if (order !== 0) matches.sort(compare)
  matches.length = Math.min(matches.length, count)
  return matches
}

function replyMatches(reply: Reply, matches: readonly Match[], options: SearchOptions): void {
  const { withDistance, withHash, withPosition } = options
  const extras = Number(withDistance) + Number(withHash) + Number(withPosition)
  reply.array(matches.length)
  for (const { member, score, meters } of matches) {
    if (extras > 0) reply.array(1 + extras)
    reply.latin1(member)
    if (withDistance) reply.latin1((meters / options.unit).toFixed(4))
    if (withHash) reply.integer(BigInt(Math.trunc(score)))
    if (withPosition) replyPosition(reply, score)
  }
}

function storeMatches(ctx: CommandContext, key: string, members: readonly ScoredMember[], event: string): void {
  const headerBytes = (Math.ceil(members.length / BATCH) + 1) * (key.length + EFFECT_BYTES_PER_MEMBER)
  ctx.reserveEffects(members.reduce((sum, { member }) => sum + member.length + EFFECT_BYTES_PER_MEMBER, headerBytes))
  const existed = ctx.db.findToWrite(key) !== undefined
  storeMembers(ctx, key, members, event)
  if (existed) ctx.effect('DEL', key)
  for (let from = 0; from < members.length; from += BATCH) {
    const pairs = members.slice(from, from + BATCH).flatMap(({ member, score }) => [formatDouble(score), member])
    ctx.effect('ZADD', key, pairs)
  }
}

/** The option may be repeated and the last one counts, so every occurrence is a key for access control. */
function destinationAfter(keyword: string, startFrom: number): KeySpec {
  const locate = (request: Request): number[] => {
    const positions: number[] = []
    for (let at = startFrom; at + 1 < request.argc; at++) {
      if (request.is(at, keyword)) positions.push(at + 1)
      if (request.is(at, 'STORE') || request.is(at, 'STOREDIST')) at++
    }
    return positions
  }
  return { flags: ['OW', 'update'], begin: { keyword, startFrom }, find: { lastKey: 0, step: 1, limit: 0 }, locate }
}

function searchCommand(name: string, arity: number, form: SearchForm, summary: string): CommandSpec<never> {
  const keywords = form.origin === 'keywords'
  const sourceAt = keywords && form.stores ? 2 : 1
  const keys = keysAt(['RO', 'access'], sourceAt)
  if (sourceAt === 2) keys.unshift(keysAt(['OW', 'update'], 1)[0])
  else if (form.stores) keys.push(destinationAfter('STORE', -arity), destinationAfter('STOREDIST', -arity))
  return defineCommand({
    name,
    arity,
    flags: form.stores ? Flag.Write | Flag.DenyOom | (keywords ? 0 : Flag.MovableKeys) : Flag.ReadOnly,
    keys,
    group: 'geo',
    since: keywords ? '6.2.0' : form.stores ? '3.2.0' : '3.2.10',
    summary,
    complexity: 'O(log N + M log M) for M members near the area',
    parse: (args: Args) => args.request.text(sourceAt),
    run(ctx, key) {
      const zset = zsetAt(ctx, key)
      const options = parseSearch(new Args(ctx.request, sourceAt + 1), form, zset)
      const matches = search(zset, options, new WorkingMemory(ctx.replaying))
      if (options.destination === undefined) return replyMatches(ctx.reply, matches, options)
      const members = options.storesDistance
        ? matches.map(({ member, meters }) => ({ member, score: meters / options.unit }))
        : matches
      storeMatches(ctx, options.destination, members, keywords ? 'geosearchstore' : 'georadiusstore')
    },
  })
}

export const geoSearches: readonly CommandSpec<never>[] = [
  searchCommand('geosearch', -7, { origin: 'keywords', stores: false }, 'The members inside a circle, box or polygon.'),
  searchCommand('geosearchstore', -8, { origin: 'keywords', stores: true }, 'Stores the result of a GEOSEARCH.'),
  searchCommand('georadius', -6, { origin: 'position', stores: true }, 'Returns or stores members near a position.'),
  searchCommand('georadius_ro', -6, { origin: 'position', stores: false }, 'The members near a position.'),
  searchCommand('georadiusbymember', -5, { origin: 'member', stores: true }, 'Returns or stores members near another.'),
  searchCommand('georadiusbymember_ro', -5, { origin: 'member', stores: false }, 'The members near another.'),
]
