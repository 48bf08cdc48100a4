// The prefix definitions of one database, as an immutable value. Strings are latin1.

import { CorruptionError } from '../../../base/errors.js'
import { ROUTING_SETTINGS } from '../delivery/group-policy.js'
import type { GroupPolicy } from '../delivery/group-policy.js'
import { isScalars } from '../policy/policy-codec.js'
import type { Scalars } from '../policy/policy-codec.js'
import { isOrder } from './orders.js'
import type { Order } from './orders.js'

export interface GroupDefinition {
  readonly name: string
  readonly settings: GroupPolicy
  /** The duration of the pause in ms; undefined if unknown. */
  readonly pausedFor?: number | undefined
}

export interface Definition {
  readonly prefix: string
  /** As StreamSettings. */
  readonly settings: Scalars
  /** Ascending by name. */
  readonly groups: readonly GroupDefinition[]
  /** That of its last order, or of the catalog when the prefix was defined. */
  readonly serial?: number | undefined
}

export interface Catalog {
  /** Its version in a cluster; 0 on a single node. */
  readonly stamp: number
  /** Ascending by prefix. */
  readonly definitions: readonly Definition[]
  /** That of the last order; undefined before the first. */
  readonly serial?: number | undefined
  /** The latest ones, in their order. */
  readonly orders?: readonly Order[] | undefined
}

export const PREFIX_BYTES_MAX = 1024

export const EMPTY_CATALOG: Catalog = { stamp: 0, definitions: [] }

const encodings = new WeakMap<Definition, string>()

/** Equal definitions have equal encodings. */
export function encodeDefinition(definition: Definition): string {
  return encodings.getOrInsertComputed(definition, ({ prefix, settings, serial }) => {
    const groups = definition.groups.map(one => ({
      name: one.name,
      settings: sorted(one.settings),
      pausedFor: one.pausedFor,
    }))
    return JSON.stringify({ prefix, settings: sorted(settings), groups, serial })
  })
}

export function sorted(settings: Scalars): Scalars {
  return Object.fromEntries(Object.entries(settings).sort(([a], [b]) => (a < b ? -1 : 1)))
}

export function differ(a: Scalars, b: Scalars): boolean {
  const names = Object.keys(a)
  return names.length !== Object.keys(b).length || names.some(name => a[name] !== b[name])
}

/**
 * A new value of these can outdate what a stream stores: its index, its copies of the weights in format version 7, its
 * role as a dead-letter stream, or the figures of an unloaded group.
 * So a pass checks the streams before their profile takes the value.
 */
const CHECKED_SETTINGS: ReadonlySet<string> = new Set([...ROUTING_SETTINGS, 'deadLetter', 'weights', 'hold'])

/** Whether two catalogs differ only in pauses, and in values that every stream can take unchecked. */
export function haveSameShape(a: Catalog, b: Catalog): boolean {
  const textOf = ({ prefix, settings, groups }: Definition): string =>
    JSON.stringify([prefix, shapeOf(settings, true), groups.map(group => [group.name, shapeOf(group.settings, true)])])
  const isKept = (before: Definition, i: number): boolean => {
    const after = b.definitions[i]
    return before === after || textOf(before) === textOf(after)
  }
  if (a.serial !== b.serial) return false
  return a.stamp > 0 === b.stamp > 0 && a.definitions.length === b.definitions.length && a.definitions.every(isKept)
}

/** The names of the settings, apart from a pause. */
export function shapeOf(settings: Scalars, withCheckedValues: boolean): unknown[] {
  return Object.entries(sorted(settings))
    .filter(([name]) => name !== 'pausedUntil')
    .map(pair => (withCheckedValues && CHECKED_SETTINGS.has(pair[0]) ? pair : pair[0]))
}

/** JSON. */
export function encodeCatalog({ stamp, definitions, serial, orders = [] }: Catalog): string {
  const ordered = serial === undefined ? '' : `,"serial":${serial},"orders":${JSON.stringify(orders)}`
  return `{"stamp":${stamp},"definitions":[${definitions.map(encodeDefinition).join()}]${ordered}}`
}

/** @throws CorruptionError */
export function decodeCatalog(text: string): Catalog {
  try {
    const catalog = JSON.parse(text) as Catalog
    const { stamp, definitions, serial = 0, orders = [] } = catalog
    if ([stamp, serial].every(Number.isSafeInteger) && definitions.every(isDefinition) && orders.every(isOrder))
      return catalog
  } catch {
    // Reported below.
  }
  throw new CorruptionError('the prefix definitions are malformed')
}

function isDefinition({ prefix, settings, groups, serial = 0 }: Definition): boolean {
  const isGroup = (group: GroupDefinition): boolean =>
    typeof group.name === 'string' && isScalars(group.settings) && Number.isSafeInteger(group.pausedFor ?? 0)
  return typeof prefix === 'string' && isScalars(settings) && groups.every(isGroup) && Number.isSafeInteger(serial)
}

export function definitionOf({ definitions }: Catalog, prefix: string): Definition | undefined {
  return definitions.find(definition => definition.prefix === prefix)
}
