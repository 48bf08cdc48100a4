// The geohash ranges that a search of an area reads.

import { cell, cellEdge, cellHash, LATITUDE_MAX, LONGITUDE_MAX, STEPS } from '../../base/geohash.js'
import type { Area, Span } from './area.js'

const HALF_EQUATOR_METERS = 20037726.37

/** Column and row offsets in Redis' search order, which is the order of an unsorted reply. */
const NEIGHBOR_COLUMNS = [0, 0, 0, 1, -1, 1, -1, 1, -1]
const NEIGHBOR_ROWS = [0, 1, -1, 0, 0, 1, 1, -1, -1]

/** Bits per coordinate of a grid whose cells are about as large as the area. */
function precisionFor({ center: { latitude }, reach }: Area): number {
  const doublings = Math.ceil(Math.log2(HALF_EQUATOR_METERS / reach))
  const polarCorrection = Number(Math.abs(latitude) > 66) + Number(Math.abs(latitude) > 80)
  return Math.max(1, Math.min(doublings - 1 - polarCorrection, STEPS))
}

interface Axis {
  readonly covers: boolean
  at(offset: number): number | undefined
}

/** One axis of the grid around `degrees`. */
function gridAxis(degrees: number, [from, to]: Span, max: number, bits: number): Axis {
  const own = cell(degrees, max, bits)
  const neighbor = (offset: number): number => (offset === 0 ? own : (own + offset) & (2 ** bits - 1))
  const edge = (index: number): number => cellEdge(index, max, bits)
  return {
    covers: !(edge(neighbor(1) + 1) < to || edge(neighbor(-1)) > from),
    at(offset) {
      const unreached = offset < 0 ? edge(own) < from : offset > 0 && edge(own + 1) > to
      return unreached && bits > 1 ? undefined : neighbor(offset)
    },
  }
}

/** Disjoint score ranges [min, max): the center's cell and the neighbors that the area reaches. */
export function coveringRanges(area: Area): Map<number, number> {
  const { center, longitudes, latitudes } = area
  // A polygon's center may lie nearer to a pole than any cell.
  const latitude = Math.max(-LATITUDE_MAX, Math.min(center.latitude, LATITUDE_MAX))
  const axes = (bits: number): Axis[] => [
    gridAxis(center.longitude, longitudes, LONGITUDE_MAX, bits),
    gridAxis(latitude, latitudes, LATITUDE_MAX, bits),
  ]
  let bits = precisionFor(area)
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
