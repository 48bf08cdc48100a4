// The C library's trigonometric functions, for results that must equal Redis' to the last bit. Math's do not.

import { addon } from './addon.js'

export interface LibmAddon {
  sin(radians: number): number
  cos(radians: number): number
  asin(sine: number): number
  atan2(y: number, x: number): number
}

export const { sin, cos, asin, atan2 }: LibmAddon = addon
