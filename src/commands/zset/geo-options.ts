// The arguments of GEOSEARCH, GEORADIUS and their variants.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { positionOf } from '../../base/geohash.js'
import type { Position } from '../../base/geohash.js'
import type { Shape } from '../../types/geo/area.js'
import type { ZsetValue } from '../../types/zset/zset-value.js'
import type { Args } from '../table/args.js'
import { parsePosition } from './geo-add.js'

const METERS_PER_UNIT = { M: 1, KM: 1000, FT: 0.3048, MI: 1609.34 }

const INVALID_VERTICES = 'ERR invalid number of vertices'

export interface SearchForm {
  /** What follows the key: a position or member and then a radius, or the keywords of GEOSEARCH. */
  readonly origin: 'position' | 'member' | 'keywords'
  readonly stores: boolean
}

export interface SearchOptions {
  /** Center and shape may be missing only if the key is. */
  center?: Position | undefined
  shape?: Shape
  /** Of a polygon, which takes the place of center and shape. */
  vertices?: readonly Position[]
  fromMember?: boolean
  /** Meters per unit of distance. */
  unit: number
  /** 1 for nearest first, -1 for farthest first, 0 for unsorted. */
  order: number
  count: number
  anyMatches: boolean
  withDistance: boolean
  withHash: boolean
  withPosition: boolean
  destination: string | undefined
  storesDistance: boolean
}

/** Meters per unit. */
export function parseUnit(args: Args): number {
  return args.choice(METERS_PER_UNIT, 'ERR unsupported unit provided. please use M, KM, FT, MI')
}

function parseShape(args: Args, options: SearchOptions, isBox: boolean): void {
  const x = isBox ? args.double('ERR need numeric width') / 2 : args.double('ERR need numeric radius')
  const y = isBox ? args.double('ERR need numeric height') / 2 : x
  if (x < 0 || y < 0) throw new ReplyError(`ERR ${isBox ? 'height or width' : 'radius'} cannot be negative`)
  options.unit = parseUnit(args)
  options.shape = { isBox, halfWidth: x * options.unit, halfHeight: y * options.unit }
}

function parseCenter(args: Args, options: SearchOptions, fromMember: boolean, zset: ZsetValue | undefined): void {
  options.fromMember = fromMember
  if (!fromMember) return void (options.center = parsePosition(args))
  const member = args.text()
  if (zset === undefined) return
  const score = zset.scoreOf(member)
  if (score === undefined) throw new ReplyError('ERR could not decode requested zset member')
  options.center = positionOf(score)
}

function parseVertices(args: Args): Position[] {
  const count = args.integer(INVALID_VERTICES)
  if (count !== (count | 0)) throw new ReplyError(INVALID_VERTICES)
  if (count < 3 || 2 * count > args.remaining) {
    throw new ReplyError('ERR GEOSEARCH BYPOLYGON must have at least 3 vertices')
  }
  return Array.from({ length: count }, () => parsePosition(args))
}

function takeReplyOption(args: Args, options: SearchOptions): boolean {
  if (args.take('WITHDIST')) options.withDistance = true
  else if (args.take('WITHHASH')) options.withHash = true
  else if (args.take('WITHCOORD')) options.withPosition = true
  else if (args.take('ANY')) options.anyMatches = true
  else if (args.take('ASC')) options.order = 1
  else if (args.take('DESC')) options.order = -1
  else if (args.remaining > 1 && args.take('COUNT')) {
    options.count = args.integer()
    if (options.count <= 0) throw new ReplyError('ERR COUNT must be > 0')
  } else return false
  return true
}

function takeAreaOption(args: Args, options: SearchOptions, zset: ZsetValue | undefined): boolean {
  const take = (word: string, values: number): boolean => args.remaining > values && args.take(word)
  const hasPart = options.fromMember !== undefined || options.shape !== undefined
  if (!hasPart && take('BYPOLYGON', 2)) options.vertices = parseVertices(args)
  else if (options.vertices !== undefined) return false
  else if (options.fromMember !== false && take('FROMMEMBER', 1)) parseCenter(args, options, true, zset)
  else if (options.fromMember !== true && take('FROMLONLAT', 2)) parseCenter(args, options, false, zset)
  else if (options.shape?.isBox !== true && take('BYRADIUS', 2)) parseShape(args, options, false)
  else if (options.shape?.isBox !== false && take('BYBOX', 3)) parseShape(args, options, true)
  else return false
  return true
}

function takeStoreOption(args: Args, options: SearchOptions, namesKey: boolean): boolean {
  if (args.take('STOREDIST')) options.storesDistance = true
  else if (namesKey && args.take('STORE')) options.storesDistance = false
  else return false
  if (namesKey) options.destination = args.key()
  return true
}

/** Reads what follows the source key. It needs the sorted set, because an unknown member is the earlier error. */
export function parseSearch(args: Args, { origin, stores }: SearchForm, zset: ZsetValue | undefined): SearchOptions {
  const keywords = origin === 'keywords'
  const options: SearchOptions = {
    unit: 1,
    order: 0,
    count: Infinity,
    anyMatches: false,
    withDistance: false,
    withHash: false,
    withPosition: false,
    destination: keywords && stores ? args.request.text(1) : undefined,
    storesDistance: false,
  }
  if (!keywords) {
    parseCenter(args, options, origin === 'member', zset)
    if (options.center === undefined) args.at += 2
    else parseShape(args, options, false)
  }
  while (args.remaining > 0) {
    const taken =
      takeReplyOption(args, options) ||
      (keywords && takeAreaOption(args, options, zset)) ||
      (stores && takeStoreOption(args, options, !keywords))
    if (!taken) throw new ReplyError(replyErrors.syntax)
  }
  if (options.destination !== undefined && (options.withDistance || options.withHash || options.withPosition)) {
    const what = keywords ? 'GEOSEARCHSTORE' : 'STORE option in GEORADIUS'
    throw new ReplyError(`ERR ${what} is not compatible with WITHDIST, WITHHASH and WITHCOORD options`)
  }
  if (keywords && options.vertices === undefined && (options.fromMember === undefined || options.shape === undefined)) {
    const choices = options.fromMember === undefined ? 'FROMMEMBER or FROMLONLAT' : 'BYRADIUS and BYBOX'
    throw new ReplyError(`ERR exactly one of ${choices} can be specified for ${args.request.text(0)}`)
  }
  if (options.anyMatches && options.count === Infinity)
    throw new ReplyError('ERR the ANY argument requires COUNT argument')
  if (options.count !== Infinity && !options.anyMatches) options.order ||= 1
  return options
}
