// Memory of the process as INFO and MEMORY STATS tell it. Measured, not accounted: what the engine holds for objects
// and buffers. Other parts correct single fields by Server.infoFields().

import type { Server } from '../table/server.js'

/** Highest reading per server: the engine keeps none. */
const peaks = new WeakMap<Server, { peak: number; startup: number }>()

export interface MemorySample extends NodeJS.MemoryUsage, Pick<MemoryFigures, 'breakdown'> {
  /** Bytes of all clients. */
  readonly clients: number
  /** The part of `clients` that is unsent replies. */
  readonly output: number
}

/** What the kernel, V8 and each client say, which takes far longer to ask than the server's own counts. */
export function sampleMemory(server: Server): MemorySample {
  let clients = 0
  /** The part of `clients` that is unsent replies. */
  let output = 0
  for (const session of server.sessions()) {
    clients += session.memoryBytes
    output += session.outputBytes
  }
  const usage = process.memoryUsage()
  return { ...usage, clients, output, breakdown: server.memory?.breakdown(usage.arrayBuffers) ?? {} }
}

export interface MemoryFigures {
  readonly used: number
  readonly rss: number
  readonly peak: number
  readonly startup: number
  /** As MemoryParts.breakdown. */
  readonly breakdown: Readonly<Record<string, number>>
  /** Redis' fields of MEMORY STATS, in its order. */
  readonly stats: Readonly<Record<string, number>>
  readonly loaded: number
}

export function memoryFigures(
  server: Server,
  fields = server.infoFields?.(),
  { rss, heapUsed, heapTotal, external, clients, output, breakdown } = sampleMemory(server),
): MemoryFigures {
  const known = fields?.get('used_memory')
  const used = typeof known === 'number' ? known : heapUsed + external
  /** Clean data is not in `used`, but it is no fragmentation either. */
  const loaded = used + Number(fields?.get('used_memory_clean') ?? 0)
  const seen = peaks.getOrInsert(server, { peak: used, startup: used })
  const peak = fields?.get('used_memory_peak')
  seen.peak = Math.max(seen.peak, used, typeof peak === 'number' ? peak : 0)
  const keys = server.keyspace.databases.reduce((sum, db) => sum + db.size, 0)
  const dataset = Math.max(0, used - Math.min(seen.startup, used) - clients)
  const resident = breakdown.used_memory_anon ?? rss
  /** Redis' fields of MEMORY STATS, in its order. */
  const stats: Readonly<Record<string, number>> = {
    'peak.allocated': seen.peak,
    'total.allocated': used,
    'startup.allocated': seen.startup,
    'replication.backlog': 0,
    'replica.fullsync.buffer': 0,
    'clients.slaves': 0,
    'clients.normal': clients,
    'clients.normal.shared': 0,
    'clients.normal.unshared': output,
    'cluster.links': 0,
    'aof.buffer': 0,
    'lua.caches':
      Number(fields?.get('used_memory_vm_eval') ?? 0) + Number(fields?.get('used_memory_scripts_eval') ?? 0),
    'functions.caches': Number(fields?.get('used_memory_functions') ?? 0),
    'script.VMs': Number(fields?.get('used_memory_vm_total') ?? 0),
    'overhead.db.hashtable.lut': 0,
    'overhead.db.hashtable.rehashing': 0,
    'overhead.total': used - dataset,
    'db.dict.rehashing.count': 0,
    'keys.count': keys,
    'keys.bytes-per-key': keys === 0 ? 0 : Math.floor(dataset / keys),
    'dataset.bytes': dataset,
    'dataset.percentage': used === 0 ? 0 : (dataset / used) * 100,
    'peak.percentage': seen.peak === 0 ? 0 : (used / seen.peak) * 100,
    'allocator.allocated': heapUsed + external,
    'allocator.active': heapTotal + external,
    'allocator.resident': resident,
    'allocator.muzzy': 0,
    'allocator-fragmentation.ratio': (heapTotal + external) / (heapUsed + external),
    'allocator-fragmentation.bytes': heapTotal - heapUsed,
    'allocator-rss.ratio': resident / (heapTotal + external),
    'allocator-rss.bytes': resident - heapTotal - external,
    'rss-overhead.ratio': rss / resident,
    'rss-overhead.bytes': rss - resident,
    fragmentation: loaded === 0 ? 0 : rss / loaded,
    'fragmentation.bytes': rss - loaded,
  }
  return { used, loaded, rss, peak: seen.peak, startup: seen.startup, breakdown, stats }
}

/** Ours, behind those of Redis: where the data are, in memory and on the disk. */
export function ownStats({ durability, longReplies }: Server, { breakdown }: MemoryFigures): Record<string, number> {
  const figures = durability.figures()
  return {
    'pages.cached.bytes': figures.cachedBytes,
    'pages.pinned.bytes': longReplies.pinnedBytes,
    'changes.bytes': figures.dirtyBytes,
    'journal.bytes': figures.journalBytes,
    'file.bytes': figures.fileBytes,
    'file.reclaimable.bytes': figures.reclaimableBytes,
    'retired.objects': figures.retiredObjects,
    ...Object.fromEntries(Object.entries(breakdown).map(([name, value]) => [name.replaceAll('_', '.'), value])),
  }
}

const UNITS = ['B', 'K', 'M', 'G', 'T', 'P']

/** '1.25M', as the _human fields of INFO print bytes. */
export function humanBytes(bytes: number): string {
  if (bytes < 1024) return `${bytes}B`
  let value = bytes
  let unit = 0
  while (value >= 1024 && unit < UNITS.length - 1) {
    value /= 1024
    unit++
  }
  return `${value.toFixed(2)}${UNITS[unit]}`
}
