// Distances on the earth, and the areas that a search can have. A replica repeats its Redis or Valkey primary's
// searches, so the order of the floating-point operations matters.

import type { Position } from '../../base/geohash.js'
import { asin, atan2, cos, sin } from '../../native/libm.js'

const EARTH_RADIUS_METERS = 6372797.560856
const RADIANS_PER_DEGREE = Math.PI / 180

/** In meters. Both extents of a circle are its radius. */
export interface Shape {
  readonly isBox: boolean
  readonly halfWidth: number
  readonly halfHeight: number
}

/** In degrees. */
export type Span = readonly [min: number, max: number]

export interface Area {
  readonly center: Position
  /** Meters from the center to the farthest corner. */
  readonly reach: number
  readonly longitudes: Span
  readonly latitudes: Span
  /** Meters from the center, or undefined for a point outside. */
  distanceTo(point: Position): number | undefined
}

/** The haversine distance in meters. */
export function distanceBetween(a: Position, b: Position): number {
  const from = a.latitude * RADIANS_PER_DEGREE
  const to = b.latitude * RADIANS_PER_DEGREE
  const east = sin((b.longitude * RADIANS_PER_DEGREE - a.longitude * RADIANS_PER_DEGREE) / 2)
  if (east === 0) return EARTH_RADIUS_METERS * Math.abs(to - from)
  const north = sin((to - from) / 2)
  const haversine = north * north + cos(from) * cos(to) * east * east
  return 2 * EARTH_RADIUS_METERS * asin(Math.sqrt(Math.min(haversine, 1)))
}

export function areaAround(center: Position, { isBox, halfWidth, halfHeight }: Shape): Area {
  const height = halfHeight / EARTH_RADIUS_METERS / RADIANS_PER_DEGREE
  const polewardEdge = (Math.abs(center.latitude) + height) * RADIANS_PER_DEGREE
  const width = halfWidth / EARTH_RADIUS_METERS / cos(polewardEdge) / RADIANS_PER_DEGREE
  return {
    center,
    reach: isBox ? Math.hypot(halfWidth, halfHeight) : halfWidth,
    longitudes: [center.longitude - width, center.longitude + width],
    latitudes: [center.latitude - height, center.latitude + height],
    distanceTo(point) {
      if (isBox) {
        const corner = { longitude: center.longitude, latitude: point.latitude }
        if (distanceBetween(corner, center) > halfHeight || distanceBetween(point, corner) > halfWidth) return undefined
      }
      const distance = distanceBetween(center, point)
      return !isBox && distance > halfWidth ? undefined : distance
    },
  }
}

/** Its edges are straight on a map of longitudes and latitudes. */
export function polygonArea(vertices: readonly Position[]): Area {
  const center = meanDirection(vertices)
  const spanOf = (axis: keyof Position): Span => [
    vertices.reduce((min, vertex) => Math.min(min, vertex[axis]), Infinity),
    vertices.reduce((max, vertex) => Math.max(max, vertex[axis]), -Infinity),
  ]
  const [longitudes, latitudes] = [spanOf('longitude'), spanOf('latitude')]
  const corners = longitudes.flatMap(longitude => latitudes.map(latitude => ({ longitude, latitude })))
  return {
    center,
    reach: corners.reduce((max, corner) => Math.max(max, distanceBetween(center, corner)), 0),
    longitudes,
    latitudes,
    distanceTo: point => (encloses(vertices, point) ? distanceBetween(center, point) : undefined),
  }
}

/** Where the sum of the points' unit vectors meets the surface. */
function meanDirection(points: readonly Position[]): Position {
  let [x, y, z] = [0, 0, 0]
  for (const { longitude, latitude } of points) {
    const fromAxis = cos(latitude * RADIANS_PER_DEGREE)
    x += fromAxis * cos(longitude * RADIANS_PER_DEGREE)
    y += fromAxis * sin(longitude * RADIANS_PER_DEGREE)
    z += sin(latitude * RADIANS_PER_DEGREE)
  }
  return {
    longitude: atan2(y, x) / RADIANS_PER_DEGREE,
    latitude: atan2(z, Math.sqrt(x * x + y * y)) / RADIANS_PER_DEGREE,
  }
}

/** The even-odd rule, with a ray to the east. */
function encloses(vertices: readonly Position[], { longitude, latitude }: Position): boolean {
  let crossings = 0
  let previous = vertices[vertices.length - 1]
  for (const vertex of vertices) {
    if (vertex.latitude > latitude !== previous.latitude > latitude) {
      const [run, rise] = [previous.longitude - vertex.longitude, previous.latitude - vertex.latitude]
      if (longitude < vertex.longitude + (run * (latitude - vertex.latitude)) / rise) crossings++
    }
    previous = vertex
  }
  return crossings % 2 === 1
}
