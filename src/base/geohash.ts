// A place on earth as the 52-bit number that Redis keeps as a sorted set's score: 26 bits of latitude and longitude
// each, interleaved.

export const LONGITUDE_MAX = 180
/** Beyond it the web's Mercator projection ends, and so does Redis. */
export const LATITUDE_MAX = 85.05112878

export const STEPS = 26
const HALF = STEPS / 2
const LOW = (1 << HALF) - 1

/**
 * @param longitude degrees, from -LONGITUDE_MAX to LONGITUDE_MAX
 * @param latitude degrees, from -LATITUDE_MAX to LATITUDE_MAX
 */
export function geohash52(longitude: number, latitude: number): number {
  return cellHash(cell(longitude, LONGITUDE_MAX), cell(latitude, LATITUDE_MAX))
}

/** The bits of a grid cell's column and row, interleaved. */
export function cellHash(x: number, y: number): number {
  // Both halves are exact, so that what does not fit a double (the far edges) is rounded once, as Redis rounds it.
  return interleaved(x >>> HALF, y >>> HALF) * 2 ** STEPS + interleaved(x & LOW, y & LOW)
}

function interleaved(x: number, y: number): number {
  let bits = 0
  for (let bit = HALF; bit >= 0; bit--) bits = bits * 4 + ((x >>> bit) & 1) * 2 + ((y >>> bit) & 1)
  return bits
}

/** The index of a coordinate when [-max, max) is divided into 2^bits cells. */
export function cell(degrees: number, max: number, bits = STEPS): number {
  // The far edge lies in a cell of its own, one bit longer.
  return Math.floor(((degrees + max) / (max + max)) * 2 ** bits)
}

/** The coordinate at which a cell begins. */
export function cellEdge(index: number, max: number, bits = STEPS): number {
  return -max + (index / 2 ** bits) * (max + max)
}

export interface Position {
  readonly longitude: number
  readonly latitude: number
}

/** The center of a score's cell. Any score has one: it is read as a 64-bit integer. */
export function positionOf(score: number): Position {
  const hash = Math.trunc(score)
  const high = Math.floor(hash / 2 ** 32)
  return {
    longitude: cellCenter(evenBits(high >>> 1) * 0x10000 + evenBits(hash >>> 1), LONGITUDE_MAX),
    latitude: cellCenter(evenBits(high) * 0x10000 + evenBits(hash), LATITUDE_MAX),
  }
}

function cellCenter(index: number, max: number): number {
  return Math.min((cellEdge(index, max) + cellEdge(index + 1, max)) / 2, max)
}

function evenBits(word: number): number {
  let packed = 0
  for (let bit = 0; bit < 16; bit++) packed |= ((word >>> (2 * bit)) & 1) << bit
  return packed
}

const BASE32 = '0123456789bcdefghjkmnpqrstuvwxyz'

/** The standard geohash, whose latitudes reach the poles. As in Redis, the eleventh character is always 0. */
export function geohashText({ longitude, latitude }: Position): string {
  const hash = cellHash(cell(longitude, LONGITUDE_MAX) % 2 ** STEPS, cell(latitude, 90))
  let text = ''
  for (let shift = 2 * STEPS - 5; shift >= 0; shift -= 5) text += BASE32[Math.floor(hash / 2 ** shift) % 32]
  return `${text}0`
}
