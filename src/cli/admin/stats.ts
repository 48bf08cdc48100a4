// `millrace stats`: what a data directory holds and what it takes on the disk, as of its last checkpoint.

import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { unlessCorrupt, UsageError } from '../../base/errors.js'
import type { ToolOutput } from '../../base/tool.js'
import { using } from '../../base/using.js'
import { StoredKeys } from '../../keyspace/stored-keys.js'
import type { StoredKey } from '../../keyspace/stored-keys.js'
import { diskBytesOf, largestFirst, SizeTally } from '../../keyspace/stream-sizes.js'
import { placesIn } from '../../storage/data-directory.js'
import { unallocatedBytes } from '../../storage/disk/holes.js'
import { fileBytes } from '../../storage/disk/volume.js'
import { Environment } from '../../storage/lmdb/environment.js'
import { DATA_FILE } from '../../storage/lmdb/store-files.js'
import { listSegments } from '../../storage/wal/journal-segment.js'
import { TABLE_NAMES } from '../../storage/lmdb/table-name.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import { quoted } from '../../integrity/finding-text.js'
import type { Size } from '../../keyspace/stream-sizes.js'
import { ReadRows } from '../../storage/read-rows.js'
import { tool } from './tool-arguments.js'

interface Measured extends Pick<StoredKey, 'database' | 'load'> {
  /** latin1 */
  readonly key: string
  /** An estimate, after compression. */
  readonly diskBytes: number
}

const TOP = 10

export const statsTool = tool('stats', {
  summary: 'What a data folder holds and takes, as of its last checkpoint.',
  '<folder>': 'the data folder; a server may be using it',
  '--top <n>': { help: 'how many of the largest streams and prefixes are named', default: String(TOP) },
  '--prefix <text>': { help: 'only the streams whose keys begin with it', default: '' },
  '--json': 'the report as JSON',
}).action(async ([folder], { json, top, prefix }, output) => {
  if (!/^\d{1,6}$/.test(top)) throw new UsageError(`--top takes a number of streams, not '${top}'.`)
  const stats = await statsOf(folder, Number(top), Buffer.from(prefix).toString('latin1'))
  if (json === true) output.out(`${JSON.stringify(stats)}\n`)
  else print(stats, output)
})

/** @param under latin1 */
export async function statsOf(folder: string, top: number, under = ''): Promise<DirectoryStats> {
  const places = placesIn(folder)
  const segments = listSegments(places.journal)
  const journalBytes = segments.reduce((sum, { path }) => sum + fileBytes(path), 0)
  const rest = { folder, inUse: places.inUse, journalBytes, journalSegments: segments.length }
  if (!existsSync(join(places.store, DATA_FILE))) {
    const space = { fileBytes: 0, reclaimableBytes: 0, returnedBytes: 0 }
    return { ...rest, keys: {}, streams: [], prefixes: [], tables: {}, ...space }
  }
  return using(new Environment(places.store, 'read'), environment => {
    const { fileBytes: storeBytes, freeBytes, tables } = environment.space()
    const named = Object.fromEntries(tables.map((table, i) => [TABLE_NAMES[i], table]))
    // Free pages are used by the next checkpoints. Some are holes, whose blocks were returned to the file system.
    const returnedBytes = Math.min(unallocatedBytes(statSync(join(places.store, DATA_FILE))), freeBytes)
    const space = { fileBytes: storeBytes, reclaimableBytes: freeBytes, returnedBytes }
    return { ...rest, ...countKeys(environment, top, under), tables: named, ...space }
  })
}

interface DirectoryStats {
  readonly folder: string
  readonly inUse: boolean
  /** Per database number, keys by type. */
  readonly keys: Readonly<Record<string, Readonly<Record<string, number>>>>
  /** The largest ones, those with the most bytes on the disk first. */
  readonly streams: readonly StreamStats[]
  /** For each database: the sum of all its streams that were asked for, and then the largest sums by key prefix. */
  readonly prefixes: readonly (Size & { readonly database: number; readonly prefix: string })[]
  readonly tables: Readonly<Record<string, { readonly rows: number; readonly bytes: number }>>
  readonly fileBytes: number
  /** Of the file: free pages, which the next checkpoints use. */
  readonly reclaimableBytes: number
  /** The part of `reclaimableBytes` that is holes, whose blocks were returned to the file system. */
  readonly returnedBytes: number
  readonly journalBytes: number
  readonly journalSegments: number
}

/**
 * `keys` counts by database and type. `streams` are the largest on the disk, largest first. `prefixes` has for each
 * database the sum of all its streams that were asked for, and then the largest sums by key prefix.
 */
function countKeys(
  environment: Environment,
  top: number,
  under: string,
): Pick<DirectoryStats, 'keys' | 'streams' | 'prefixes'> {
  const rows = new ReadRows(environment)
  const keys: Record<string, Record<string, number>> = {}
  const tallies = new Map<number, SizeTally<Measured>>()
  for (const stored of new StoredKeys(rows).readable(environment)) {
    const { database, name: key, type = 'unknown', packedBytes, load } = stored
    const counts = (keys[database] ??= {})
    counts[type] = (counts[type] ?? 0) + 1
    if (type !== 'stream' || !key.startsWith(under)) continue
    const diskBytes = packedBytes ?? unlessCorrupt(() => diskBytesOf(load() as StreamValue), undefined)
    const tally = tallies.getOrInsertComputed(database, () => new SizeTally(top, under))
    if (diskBytes !== undefined) tally.add({ database, key, diskBytes, load })
    rows.cache.advance()
  }
  const largest = [...tallies.values()]
    .flatMap(tally => tally.largest())
    .sort(largestFirst)
    .slice(0, top)
  const prefixes = [...tallies].flatMap(([database, tally]) =>
    [{ prefix: under, ...tally.total }, ...tally.prefixes(top)].map(sum => ({ database, ...sum })),
  )
  return { keys, streams: largest.flatMap(stream => streamStats(stream) ?? []), prefixes }
}

interface StreamStats {
  readonly database: number
  /** latin1 */
  readonly key: string
  readonly entries: number
  readonly groups: number
  readonly pending: number
  /** Bytes of its pages before compression. */
  readonly bytes: number
  /** An estimate, after compression. */
  readonly diskBytes: number
}

/** Undefined when its head or groups are corrupt. `bytes` are those of its pages before compression. */
function streamStats({ load, ...measured }: Measured): StreamStats | undefined {
  return unlessCorrupt(() => {
    const stream = load() as StreamValue
    let pending = 0
    for (const group of stream.groupsToCopy()) pending += group.pendingCount
    return { ...measured, entries: stream.length, groups: stream.groupCount, pending, bytes: stream.memoryUsage() }
  }, undefined)
}

const onDisk = (bytes: number): string => `about ${bytes} bytes on disk`

function print(stats: DirectoryStats, output: ToolOutput): void {
  for (const [database, counts] of Object.entries(stats.keys)) {
    const words = Object.entries(counts).map(([type, count]) => `${count} ${type}`)
    output.out(`database ${database}: ${words.join(', ')}\n`)
  }
  for (const { database, key, entries, groups, pending, bytes, diskBytes } of stats.streams) {
    const where = `stream ${quoted(key)} of database ${database}`
    output.out(
      `${where}: ${entries} entries, ${groups} groups, ${pending} pending, ${bytes} bytes, ${onDisk(diskBytes)}\n`,
    )
  }
  for (const { database, prefix, streams, diskBytes } of stats.prefixes) {
    const what = prefix === '' ? 'all' : `prefix ${quoted(prefix)}`
    output.out(`${what} of database ${database}: ${streams} streams, ${onDisk(diskBytes)}\n`)
  }
  for (const [name, { rows, bytes }] of Object.entries(stats.tables)) {
    output.out(`table ${name}: ${rows} rows, ${bytes} bytes\n`)
  }
  output.out(`store: ${stats.fileBytes} bytes, of which ${stats.reclaimableBytes} are free to be used again\n`)
  if (stats.returnedBytes > 0) output.out(`holes: ${stats.returnedBytes} of the free bytes take no disk space\n`)
  output.out(`journal: ${stats.journalBytes} bytes in ${stats.journalSegments} segments\n`)
}
