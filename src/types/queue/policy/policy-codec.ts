// The MessagePack form of a policy and its state. Layout: docs/format/policy.md.

import { Packr } from 'msgpackr'
import { CorruptionError } from '../../../base/errors.js'

export const TREES_MAX = 20

/** Strings are latin1. */
export type Scalars = Readonly<Record<string, number | string>>

export interface StoredPolicy {
  readonly settings: Scalars
  /** Counters and other small state. */
  readonly state: Scalars
  readonly roots: readonly Buffer[]
  /** Infinity: no timer. */
  readonly dueMs: number
  /** Of a stream under a prefix. */
  readonly membership?: Buffer | undefined
}

const packr = new Packr({ useRecords: false, variableMapSize: true })

export function encodePolicy({ settings, state, roots, dueMs, membership }: StoredPolicy): Buffer {
  const elements = [settings, state, roots, dueMs === Infinity ? null : dueMs]
  return packr.pack(membership === undefined ? elements : [...elements, membership])
}

/** @throws CorruptionError naming `what` */
export function decodePolicy(bytes: Buffer, what: string): StoredPolicy {
  const [settings, state, roots, dueMs, last] = unpackArray(bytes)
  if (isScalars(settings) && isScalars(state) && isRoots(roots) && (dueMs === null || typeof dueMs === 'number')) {
    return { settings, state, roots, dueMs: dueMs ?? Infinity, ...(Buffer.isBuffer(last) && { membership: last }) }
  }
  throw new CorruptionError(`${what} has a malformed policy`)
}

/** Empty when the bytes are not an array. */
function unpackArray(bytes: Buffer): unknown[] {
  try {
    const value: unknown = packr.unpack(bytes)
    return Array.isArray(value) ? value : []
  } catch {
    return []
  }
}

export function isScalars(value: unknown): value is Scalars {
  if (typeof value !== 'object' || value === null) return false
  return Object.values(value).every(item => typeof item === 'number' || typeof item === 'string')
}

function isRoots(value: unknown): value is Buffer[] {
  return Array.isArray(value) && value.length <= TREES_MAX && value.every(root => Buffer.isBuffer(root))
}
