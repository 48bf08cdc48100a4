// What XPREFIXSET, XPREFIXSETID and XPREFIXDEL make of a catalog. These functions look at no data.

import { ReplyError } from '../../../base/errors.js'
import { weightsOf } from '../../../types/queue/delivery/group-policy.js'
import type { GroupPolicy } from '../../../types/queue/delivery/group-policy.js'
import { definitionOf, encodeDefinition, PREFIX_BYTES_MAX } from '../../../types/queue/prefix/catalog.js'
import type { Catalog, Definition } from '../../../types/queue/prefix/catalog.js'
import { latestOrders, withOrder } from '../../../types/queue/prefix/orders.js'
import type { Order } from '../../../types/queue/prefix/orders.js'
import { MAX_TOTAL_BYTES } from '../../../types/queue/prefix/prefix-total.js'
import { inherit, overlay } from '../../../types/queue/prefix/resolve.js'
import { ownAfter } from '../policy/group-options.js'
import type { GroupConfig } from '../policy/group-options.js'
import { withChanges } from '../policy/stream-options.js'
import type { StreamConfig } from '../policy/stream-options.js'

export const PREFIX_LIMITS = {
  /** Of a prefix, and of the names of a group and a consumer, which every stream stores. */
  nameBytes: PREFIX_BYTES_MAX,
  prefixes: 1024,
  groups: 1024,
  groupsPerStream: 16,
  totalsPerStream: 8,
  weights: 1000,
  /** That have not reached all streams. */
  orders: 4096,
  catalogBytes: 1 << 20,
  /** The same, if each prefix counts the shorter ones that it inherits from. */
  resolvedBytes: 16 << 20,
} as const

function presentOrNew(catalog: Catalog, prefix: string): Definition {
  return definitionOf(catalog, prefix) ?? { prefix, settings: {}, groups: [], serial: catalog.serial }
}

export function hasGroup(catalog: Catalog, prefix: string, group: string): boolean {
  return definitionOf(catalog, prefix)?.groups.some(({ name }) => name === group) === true
}

/** The time puts the order after those that a restored etcd has forgotten. */
export function addOrder(catalog: Catalog, order: Omit<Order, 'serial'>, nowMs: number): Catalog {
  const serial = Math.max((catalog.serial ?? 0) + 1, nowMs)
  const definitions = catalog.definitions.map(one => (one.prefix === order.prefix ? { ...one, serial } : one))
  const orders = latestOrders(withOrder(catalog.orders ?? [], { serial, ...order }))
  return { ...catalog, definitions, serial, orders }
}

/** @throws ReplyError */
export function setStreamOptions(catalog: Catalog, prefix: string, changes: StreamConfig['changes']): Catalog {
  const present = presentOrNew(catalog, prefix)
  return withDefinition(catalog, { ...present, settings: withChanges(present.settings, changes) })
}

/** @throws ReplyError */
export function setGroupOptions(catalog: Catalog, prefix: string, config: GroupConfig, nowMs: number): Catalog {
  const present = presentOrNew(catalog, prefix)
  const name = config.group
  const settingsIn = (one: Definition): GroupPolicy => one.groups.find(group => group.name === name)?.settings ?? {}
  const outer = catalog.definitions.filter(one => one !== present && prefix.startsWith(one.prefix)).map(settingsIn)
  const settings = groupSettings(settingsIn(present), inherit({}, outer.reduce(overlay, {})), config, nowMs)
  const { pauseMs = present.groups.find(group => group.name === name)?.pausedFor } = config.changes
  const groups = [
    ...present.groups.filter(group => group.name !== name),
    { name, settings, pausedFor: pauseMs || undefined },
  ]
  return withDefinition(catalog, { ...present, groups: groups.sort((a, b) => (a.name < b.name ? -1 : 1)) })
}

/** @param group undefined for the prefix with all its groups */
export function deleteDefinition(catalog: Catalog, prefix: string, group: string | undefined): Catalog {
  const definitions = catalog.definitions.flatMap(definition => {
    if (definition.prefix !== prefix) return [definition]
    if (group === undefined) return []
    const groups = definition.groups.filter(({ name }) => name !== group)
    if (groups.length === definition.groups.length) return [definition]
    return groups.length + Object.keys(definition.settings).length === 0 ? [] : [{ ...definition, groups }]
  })
  const after = { ...catalog, definitions }
  const orders = catalog.orders?.filter(one => one.kind === 'destroy' || hasGroup(after, one.prefix, one.group))
  return { ...after, orders }
}

function groupSettings(before: GroupPolicy, outer: GroupPolicy, config: GroupConfig, nowMs: number): GroupPolicy {
  const settings = ownAfter(before, outer, config)
  const losesTenants = before.fairBy !== undefined && (settings.fairBy ?? outer.fairBy) === undefined
  const weights = weightsOf(losesTenants ? {} : before)
  for (const [value, weight] of config.weights) {
    if (value === null) weights.clear()
    else if (weight === null) weights.delete(value)
    else weights.set(value, weight)
  }
  if (weights.size > PREFIX_LIMITS.weights) {
    throw new ReplyError(`ERR a prefix group has at most ${PREFIX_LIMITS.weights} weights`)
  }
  const { pauseMs } = config.changes
  const pausedUntil = pauseMs === undefined ? before.pausedUntil : pauseMs ? nowMs + pauseMs : undefined
  return {
    ...settings,
    ...(weights.size > 0 && { weights: JSON.stringify([...weights]) }),
    ...(pausedUntil !== undefined && { pausedUntil }),
  }
}

function withDefinition(catalog: Catalog, definition: Definition): Catalog {
  const others = catalog.definitions.filter(({ prefix }) => prefix !== definition.prefix)
  const definitions = [...others, definition].sort((a, b) => (a.prefix < b.prefix ? -1 : 1))
  checkLimits(definitions)
  return { ...catalog, definitions }
}

function checkLimits(definitions: readonly Definition[]): void {
  const refuse = (what: string): never => {
    throw new ReplyError(`ERR ${what}`)
  }
  const limits = PREFIX_LIMITS
  if (definitions.length > limits.prefixes) refuse(`a database has at most ${limits.prefixes} prefixes`)
  let [groups, bytes, resolvedBytes] = [0, 0, 0]
  // In their order, a prefix comes right before those that begin with it.
  const chain: Definition[] = []
  for (const definition of definitions) {
    while (chain.length > 0 && !definition.prefix.startsWith(chain.at(-1)!.prefix)) chain.pop()
    chain.push(definition)
    if (chain.reduce((sum, one) => sum + one.groups.length, 0) > limits.groupsPerStream) {
      refuse(`a stream can be in at most ${limits.groupsPerStream} prefix groups`)
    }
    if (chain.filter(({ settings }) => MAX_TOTAL_BYTES in settings).length > limits.totalsPerStream) {
      refuse(`a stream can be under at most ${limits.totalsPerStream} prefixes with MAXTOTALBYTES`)
    }
    groups += definition.groups.length
    bytes += encodeDefinition(definition).length
    for (const one of chain) resolvedBytes += encodeDefinition(one).length - one.prefix.length
  }
  if (groups > limits.groups) refuse(`a database has at most ${limits.groups} prefix groups`)
  if (bytes > limits.catalogBytes)
    refuse(`the prefix definitions of a database take at most ${limits.catalogBytes} bytes`)
  if (resolvedBytes > limits.resolvedBytes) {
    refuse(`with what nested prefixes inherit, the definitions take at most ${limits.resolvedBytes} bytes`)
  }
}
