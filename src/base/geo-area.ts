// Distances on the earth, and the geohash ranges that cover a circle or box.

import { cell, cellEdge, cellHash, LATITUDE_MAX, LONGITUDE_MAX, STEPS } from './geohash.js'
import type { Position } from './geohash.js'

const EARTH_RADIUS_METERS = 6372797.560856
const HALF_EQUATOR_METERS = 20037726.37
const RADIANS_PER_DEGREE = Math.PI / 180

/** In meters. Both extents of a circle are its radius. */
export interface Shape {
  readonly isBox: boolean
  readonly halfWidth: number
  readonly halfHeight: number
}

/** Column and row offsets in Redis' search order, which is the order of an unsorted reply. */
const NEIGHBOR_COLUMNS = [0, 0, 0, 1, -1, 1, -1, 1, -1]
const NEIGHBOR_ROWS = [0, 1, -1, 0, 0, 1, 1, -1, -1]

/** The haversine distance in meters. */
export function distanceBetween(a: Position, b: Position): number {
  const from = a.latitude * RADIANS_PER_DEGREE
  const to = b.latitude * RADIANS_PER_DEGREE
  const east = Math.sin((b.longitude * RADIANS_PER_DEGREE - a.longitude * RADIANS_PER_DEGREE) / 2)
  if (east === 0) return EARTH_RADIUS_METERS * Math.abs(to - from)
  const north = Math.sin((to - from) / 2)
  const haversine = north * north + Math.cos(from) * Math.cos(to) * east * east
  return 2 * EARTH_RADIUS_METERS * Math.asin(Math.sqrt(Math.min(haversine, 1)))
}

/** The distance from the center, or undefined for a point outside the shape. */
export function distanceWithin(center: Position, shape: Shape, point: Position): number | undefined {
  const distance = distanceBetween(center, point)
  if (!shape.isBox) return distance > shape.halfWidth ? undefined : distance
  const corner = { longitude: center.longitude, latitude: point.latitude }
  const outside = distanceBetween(corner, center) > shape.halfHeight || distanceBetween(point, corner) > shape.halfWidth
  return outside ? undefined : distance
}

/** Bits per coordinate of a grid whose cells are about as large as the shape. */
function precisionFor({ latitude }: Position, { isBox, halfWidth, halfHeight }: Shape): number {
  const reach = isBox ? Math.hypot(halfWidth, halfHeight) : halfWidth
  const doublings = Math.ceil(Math.log2(HALF_EQUATOR_METERS / reach))
  const polarCorrection = Number(Math.abs(latitude) > 66) + Number(Math.abs(latitude) > 80)
  return Math.max(1, Math.min(doublings - 1 - polarCorrection, STEPS))
}

/** One axis of the grid around `degrees`, for a shape that extends by `extent` to both sides. */
function gridAxis(
  degrees: number,
  extent: number,
  max: number,
  bits: number,
): { covers: boolean; at(offset: number): number | undefined } {
  const own = cell(degrees, max, bits)
  const neighbor = (offset: number): number => (offset === 0 ? own : (own + offset) & (2 ** bits - 1))
  const edge = (index: number): number => cellEdge(index, max, bits)
  return {
    covers: !(edge(neighbor(1) + 1) < degrees + extent || edge(neighbor(-1)) > degrees - extent),
    at(offset) {
      const unreached = offset < 0 ? edge(own) < degrees - extent : offset > 0 && edge(own + 1) > degrees + extent
      return unreached && bits > 1 ? undefined : neighbor(offset)
    },
  }
}

/** Disjoint score ranges [min, max): the center's cell and the neighbors that the shape reaches. */
export function coveringRanges(center: Position, shape: Shape): Map<number, number> {
  const height = shape.halfHeight / EARTH_RADIUS_METERS / RADIANS_PER_DEGREE
  const polewardEdge = (Math.abs(center.latitude) + height) * RADIANS_PER_DEGREE
  const width = shape.halfWidth / EARTH_RADIUS_METERS / Math.cos(polewardEdge) / RADIANS_PER_DEGREE
  const axes = (bits: number) => [
    gridAxis(center.longitude, width, LONGITUDE_MAX, bits),
    gridAxis(center.latitude, height, LATITUDE_MAX, bits),
  ]
  let bits = precisionFor(center, shape)
  if (bits > 1 && !axes(bits).every(axis => axis.covers)) bits--
  const [columns, rows] = axes(bits)
  const scoresPerCell = 4 ** (STEPS - bits)
  const ranges = new Map<number, number>()
  for (let i = 0; i < NEIGHBOR_ROWS.length; i++) {
    const [x, y] = [columns.at(NEIGHBOR_COLUMNS[i]), rows.at(NEIGHBOR_ROWS[i])]
    if (x === undefined || y === undefined) continue
    const min = cellHash(x, y) * scoresPerCell
    ranges.set(min, min + scoresPerCell)
  }
  return ranges
}
