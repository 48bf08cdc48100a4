// INFO: chooses sections, prints their fields, and the sections whose fields depend on what was called.
//
// Clients send a bare INFO whenever they connect, so its text is reused while the server only greets clients
// (Tick.activity), and for no longer than its measurements are valid. Live values and live sections are always read.
// A field must be live if a new connection or a handshake command changes it.

import type { Args } from '../table/args.js'
import { deliveryFields } from './info-delivery.js'
import { Readings } from './info-readings.js'
import {
  capacityFields,
  clientsFields,
  cpuFields,
  memoryFields,
  persistenceFields,
  serverFields,
  statsFields,
  storageFields,
  threadsFields,
} from './info-sections.js'
import { SectionPrinter, textOf } from './info-text.js'
import type { Fields, Piece } from './info-text.js'
import type { CommandStat, Server } from '../table/server.js'
import { defineServerCommand, Flag } from '../table/spec.js'

interface Section {
  readonly name: string
  /** It is printed without being asked for. */
  readonly usual: boolean
  /** Whether the whole section is read for every reply. A live section must not use readings or corrections. */
  isLive?(server: Server): boolean
  /** In parts, because joining large objects costs more than printing them. */
  fields(server: Server, readings: Readings): Fields | Fields[]
}

/** In the order in which they are printed. */
const SECTIONS: readonly Section[] = [
  { name: 'Server', usual: true, fields: serverFields },
  { name: 'Clients', usual: true, isLive: () => true, fields: clientsFields },
  { name: 'Memory', usual: true, fields: memoryFields },
  { name: 'Persistence', usual: true, fields: persistenceFields },
  { name: 'Storage', usual: true, fields: storageFields },
  { name: 'Capacity', usual: false, fields: capacityFields },
  { name: 'Delivery', usual: true, fields: deliveryFields },
  { name: 'Threads', usual: true, fields: threadsFields },
  { name: 'Stats', usual: true, fields: statsFields },
  { name: 'Replication', usual: true, isLive: hasPeers, fields: server => server.replication.info() },
  { name: 'CPU', usual: true, fields: (_, readings) => readings.sampled(cpuFields) },
  { name: 'Modules', usual: true, fields: () => ({}) },
  { name: 'Commandstats', usual: false, fields: commandFields },
  { name: 'Errorstats', usual: true, fields: errorFields },
  { name: 'Latencystats', usual: false, fields: latencyFields },
  { name: 'Cluster', usual: true, fields: ({ cluster }) => ({ cluster_enabled: Number(cluster !== undefined) }) },
  { name: 'Keyspace', usual: true, fields: keyspaceFields },
]

/** A server with peers must not report a cached state of its links, since a client can also ask the peer. */
function hasPeers({ replication, cluster }: Server): boolean {
  return replication.isReplica || cluster !== undefined || (replication.replicaLags?.().length ?? 0) > 0
}

function commandFields({ stats }: Server): Fields {
  const fields: Fields = {}
  for (const [name, stat] of stats.commands) {
    const { calls, usec, rejectedCalls, failedCalls } = stat
    if (calls === 0 && rejectedCalls === 0 && failedCalls === 0) continue
    const perCall = calls === 0 ? 0 : usec / calls
    fields[`cmdstat_${name}`] =
      `calls=${calls},usec=${Math.round(usec)},usec_per_call=${perCall.toFixed(2)},` +
      `rejected_calls=${rejectedCalls},failed_calls=${failedCalls}${slowFigures(stat)}`
  }
  return fields
}

function slowFigures({ slowCalls, slowUsec, slowUsecMax }: CommandStat): string {
  if (slowCalls === 0) return ''
  const ms = (us: number): string => (us / 1000).toFixed(2)
  return `,slowlog_count=${slowCalls},slowlog_time_ms_sum=${ms(slowUsec)},slowlog_time_ms_max=${ms(slowUsecMax)}`
}

function errorFields({ stats }: Server): Fields {
  const codes = [...stats.errors.keys()].sort()
  return Object.fromEntries(codes.map(code => [`errorstat_${code}`, `count=${stats.errors.get(code)}`]))
}

function latencyFields({ stats, latency, config }: Server): Fields {
  const fields: Fields = {}
  const { latencyTracking, latencyTrackingInfoPercentiles } = config.values
  if (!latencyTracking) return fields
  for (const name of stats.commands.keys()) {
    if (latency.histogram(name) === undefined) continue
    fields[`latency_percentiles_usec_${name}`] = latencyTrackingInfoPercentiles
      .map(percent => `p${percent}=${(latency.percentile(name, percent) ?? 0).toFixed(3)}`)
      .join(',')
  }
  return fields
}

function keyspaceFields({ keyspace }: Server): Fields {
  const fields: Fields = {}
  for (const db of keyspace.databases) {
    if (db.size === 0) continue
    fields[`db${db.index}`] =
      `keys=${db.size},expires=${db.expirer.expiringCount},avg_ttl=${Math.floor(db.expirer.averageTtlMs())},` +
      `subexpiry=${db.expirer.expiringFieldsCount}`
  }
  return fields
}

const PRINTERS = SECTIONS.map(({ name }) => new SectionPrinter(name, name === 'Storage' ? snakeCase : undefined))

/** The text of INFO for section names in lower case; none means the usual ones. */
export function infoText(server: Server, asked: readonly string[]): string {
  return textOf(infoPieces(server, asked, new Readings(server, asked.length === 0)))
}

interface KeptText {
  readonly activity: number
  /** `loading` and `writeFault` change without activity, and a client can see such a change with PING. */
  readonly loading: boolean
  readonly writeFault: string | undefined
  readonly untilUs: number
  readonly pieces: Piece[]
}

/** The last bare INFO of each server. */
const kept = new WeakMap<Server, KeptText>()

function bareText(server: Server, activity: number): string {
  const { loading } = server
  const { writeFault } = server.durability
  const last = kept.get(server)
  const isSame = last?.activity === activity && last.loading === loading && last.writeFault === writeFault
  if (isSame && server.clock.monotonicUs() < last.untilUs) return textOf(last.pieces)
  const readings = new Readings(server, true)
  const pieces = infoPieces(server, [], readings)
  kept.set(server, { activity, loading, writeFault, untilUs: readings.validUntilUs, pieces })
  return textOf(pieces)
}

function infoPieces(server: Server, asked: readonly string[], readings: Readings): Piece[] {
  const all = asked.includes('all') || asked.includes('everything')
  const usual = asked.length === 0 || asked.includes('default')
  const pieces: Piece[] = []
  SECTIONS.forEach((section, i) => {
    if (!all && !(usual && section.usual) && !asked.includes(section.name.toLowerCase())) return
    if (pieces.length > 0) pieces.push('\r\n')
    const parts = (): Fields[] => {
      const fields = section.fields(server, readings)
      return Array.isArray(fields) ? fields : [fields]
    }
    if (section.isLive?.(server)) pieces.push(() => textOf(PRINTERS[i].print(parts())))
    else pieces.push(...PRINTERS[i].print(parts(), readings.corrections))
  })
  return pieces
}

/** The store names its figures in camel case. */
function snakeCase(name: string): string {
  return name.replace(/[A-Z]/g, letter => `_${letter.toLowerCase()}`)
}

export const infoCommand = defineServerCommand({
  name: 'info',
  arity: -1,
  flags: Flag.Loading | Flag.Stale,
  categories: ['dangerous'],
  summary: 'Server information and statistics, by section.',
  tips: ['nondeterministic_output', 'request_policy:all_shards', 'response_policy:special'],
  parse: (args: Args) => args.texts().map(name => name.toLowerCase()),
  run({ reply, server, activity }, names) {
    const mayReuse = names.length === 0 && activity !== undefined
    reply.verbatim('txt', mayReuse ? bareText(server, activity) : infoText(server, names))
  },
})
