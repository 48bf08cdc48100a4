// INFO: chooses sections, prints their fields, and the sections whose fields depend on what was called.

import type { Args } from '../table/args.js'
import { deliveryFields } from './info-delivery.js'
import { Readings } from './info-readings.js'
import {
  capacityFields,
  clientsFields,
  cpuFields,
  memoryFields,
  persistenceFields,
  replicationFields,
  serverFields,
  statsFields,
  storageFields,
  threadsFields,
} from './info-sections.js'
import type { Fields } from './info-sections.js'
import type { CommandStat, Server } from '../table/server.js'
import { defineCommand, Flag } from '../table/spec.js'

interface Section {
  readonly name: string
  /** It is printed without being asked for. */
  readonly usual: boolean
  /** In parts, because joining large objects costs more than printing them. */
  fields(server: Server, readings: Readings): Fields | Fields[]
}

/** In the order in which they are printed. */
const SECTIONS: readonly Section[] = [
  { name: 'Server', usual: true, fields: serverFields },
  { name: 'Clients', usual: true, fields: clientsFields },
  { name: 'Memory', usual: true, fields: memoryFields },
  { name: 'Persistence', usual: true, fields: persistenceFields },
  { name: 'Storage', usual: true, fields: storageFields },
  { name: 'Capacity', usual: false, fields: capacityFields },
  { name: 'Delivery', usual: true, fields: deliveryFields },
  { name: 'Threads', usual: true, fields: threadsFields },
  { name: 'Stats', usual: true, fields: statsFields },
  { name: 'Replication', usual: true, fields: replicationFields },
  { name: 'CPU', usual: true, fields: (_, readings) => readings.sampled(cpuFields) },
  { name: 'Modules', usual: true, fields: () => ({}) },
  { name: 'Commandstats', usual: false, fields: commandFields },
  { name: 'Errorstats', usual: true, fields: errorFields },
  { name: 'Latencystats', usual: false, fields: latencyFields },
  { name: 'Cluster', usual: true, fields: ({ cluster }) => ({ cluster_enabled: Number(cluster !== undefined) }) },
  { name: 'Keyspace', usual: true, fields: keyspaceFields },
]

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
  return Object.fromEntries([...stats.errors].map(([code, count]) => [`errorstat_${code}`, `count=${count}`]))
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

/** The text of INFO for section names in lower case; none means the usual ones. */
export function infoText(server: Server, asked: readonly string[]): string {
  const all = asked.includes('all') || asked.includes('everything')
  const usual = asked.length === 0 || asked.includes('default')
  const readings = new Readings(server, asked.length === 0)
  const texts: string[] = []
  for (const section of SECTIONS) {
    if (!all && !(usual && section.usual) && !asked.includes(section.name.toLowerCase())) continue
    const parts = section.fields(server, readings)
    texts.push(printSection(section.name, Array.isArray(parts) ? parts : [parts], readings.corrections))
  }
  return texts.join('\r\n')
}

interface Printed {
  readonly names: string[]
  readonly values: Fields[string][]
  readonly lines: string[]
  text: string
}

/** Of each section, as it was last printed. Most lines stay the same, and making one costs more than comparing it. */
const printed = new Map<string, Printed>()

function printSection(
  section: string,
  parts: readonly Fields[],
  corrections: ReadonlyMap<string, Fields[string]>,
): string {
  let last = printed.get(section)
  if (last === undefined) printed.set(section, (last = { names: [], values: [], lines: [], text: '' }))
  const { names, values, lines } = last
  let at = 0
  let isSame = last.text !== ''
  for (const part of parts) {
    // Taking the values at once spares a lookup by name for each.
    const [partNames, partValues] = [Object.keys(part), Object.values(part)]
    for (let i = 0; i < partNames.length; i++) {
      const name = partNames[i]
      const value = corrections.get(name) ?? partValues[i]
      if (name !== names[at] || value !== values[at]) {
        names[at] = name
        values[at] = value
        lines[at] = `${section === 'Storage' ? snakeCase(name) : name}:${value}\r\n`
        isSame = false
      }
      at++
    }
  }
  if (isSame && at === lines.length) return last.text
  names.length = values.length = lines.length = at
  return (last.text = `# ${section}\r\n${lines.join('')}`)
}

/** The store names its figures in camel case. */
function snakeCase(name: string): string {
  return name.replace(/[A-Z]/g, letter => `_${letter.toLowerCase()}`)
}

export const infoCommand = defineCommand({
  name: 'info',
  arity: -1,
  flags: Flag.Loading | Flag.Stale,
  categories: ['dangerous'],
  keys: [],
  group: 'server',
  since: '1.0.0',
  summary: 'Server information and statistics, by section.',
  complexity: 'O(1)',
  tips: ['nondeterministic_output', 'request_policy:all_shards', 'response_policy:special'],
  parse(args: Args) {
    return args.texts().map(name => name.toLowerCase())
  },
  run: ({ reply, server }, names) => reply.verbatim('txt', infoText(server, names)),
})
