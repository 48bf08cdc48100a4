// The hash of key names, for the directory.

import { randomBytes } from 'node:crypto'

/** Differs per process, so that nobody can prepare names that share a bucket. */
const SEED = randomBytes(4).readInt32LE()
const PRIME = 0x01000193

/** 32-bit hash of a name, signed. */
export function hashName(name: string): number {
  let h = SEED
  for (let i = 0; i < name.length; i++) h = Math.imul(h ^ name.charCodeAt(i), PRIME)
  return mixed(h)
}

/** hashName() of the latin1 text bytes[from, from + length). */
export function hashBytes(bytes: Buffer, from: number, length: number): number {
  let h = SEED
  for (let i = from, end = from + length; i < end; i++) h = Math.imul(h ^ bytes[i], PRIME)
  return mixed(h)
}

function mixed(hash: number): number {
  let h = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35)
  return h ^ (h >>> 16)
}
