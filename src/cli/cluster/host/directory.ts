// The directory of `millrace cluster host`. See docs/format/host.md.

import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { writeFileAtomically } from '../../../base/durable-file.js'
import { UsageError } from '../../../base/errors.js'
import { FORMAT_NAME } from '../../../storage/data-directory.js'
import { reserveOf } from '../../../storage/disk/reserve-file.js'
import type { ReserveFile } from '../../../storage/disk/reserve-file.js'
import { LOCK_NAME } from '../../../storage/lock.js'

export const SHARDS_MAX = 64
const HOST_FILE = 'host.json'
const VERSION = 1
const SHARD_NAME = /^shard-(0|[1-9]\d?)$/
/** The names that a new host's directory may already contain: files of an interrupted first start, and of mkfs. */
const NOBODYS: ReadonlySet<string> = new Set([LOCK_NAME, `${HOST_FILE}.new`, 'lost+found'])

export interface HostRecord {
  /** How many shards have been started. Their directories must exist. */
  readonly shards: number
  /** How many shards the slots were last spread over. A number below `shards` means an unfinished rebalance. */
  readonly balanced: number
}

export const shardName = (index: number): string => `shard-${index}`

export function isHostDirectory(dir: string): boolean {
  return existsSync(join(dir, HOST_FILE))
}

/** The numbers of the shards that have a data directory, ascending. */
export function presentShards(dir: string): number[] {
  const names = existsSync(dir) ? readdirSync(dir) : []
  const present = names.filter(name => SHARD_NAME.test(name) && existsSync(join(dir, name, FORMAT_NAME)))
  return present.map(name => Number(SHARD_NAME.exec(name)![1])).sort((a, b) => a - b)
}

/** Without host.json, the record is derived from the shard directories that are present. @throws UsageError */
export function readHostRecord(dir: string): HostRecord {
  if (!isHostDirectory(dir)) {
    const shards = (presentShards(dir).at(-1) ?? -1) + 1
    return { shards, balanced: shards }
  }
  const path = join(dir, HOST_FILE)
  try {
    const { version, shards, balanced } = JSON.parse(readFileSync(path, 'utf8'))
    if (version !== VERSION) throw new Error(`it is not of version ${VERSION}`)
    const isCount = (value: number): boolean => Number.isInteger(value) && value >= 0 && value <= SHARDS_MAX
    if (!isCount(shards) || !isCount(balanced)) throw new Error('a field is malformed')
    return { shards, balanced }
  } catch (error) {
    throw new UsageError(`Cannot use ${path}: ${(error as Error).message}.`)
  }
}

/** @throws the system's error */
export function writeHostRecord(dir: string, { shards, balanced }: HostRecord): void {
  const bytes = Buffer.from(`${JSON.stringify({ version: VERSION, shards, balanced })}\n`)
  withReserve(dir, () => writeFileAtomically(join(dir, HOST_FILE), bytes))
}

/** The largest reserve among the shards on the file system of the host's directory. */
export function hostReserve(dir: string): ReserveFile | undefined {
  const shards = presentShards(dir).map(index => join(dir, shardName(index)))
  const reserves = shards.filter(shard => statSync(shard).dev === statSync(dir).dev).map(reserveOf)
  return reserves.sort((a, b) => b.bytes - a.bytes).at(0)
}

/** Runs a small write in the host's directory, and repeats it on a full disk with the reserve of a shard. */
export function withReserve(dir: string, write: () => void): void {
  const reserve = hostReserve(dir)
  if (reserve === undefined) write()
  else reserve.drawFor(write)
}

/** The names of the data directories in a host's directory. @throws UsageError */
export function shardsOf(dir: string): string[] {
  return Array.from({ length: readHostRecord(dir).shards }, (_, index) => shardName(index))
}

/** Call before anything is written. @throws UsageError unless `dir` is or can become a host's directory */
export function refuseForeign(dir: string, isCompanion: (name: string) => boolean): void {
  if (!existsSync(dir)) return
  if (!statSync(dir).isDirectory()) throw new UsageError(`${dir} is not a directory`)
  if (existsSync(join(dir, FORMAT_NAME))) {
    const parent = dirname(dir)
    if (isHostDirectory(parent)) throw new UsageError(`${dir} is one shard of a host. Use --dir ${parent}`)
    throw new UsageError(
      `${dir} is the data directory of a single server. To spread its data over shards, stop that server, move the ` +
        `directory to NEW/${shardName(0)}, and use --dir NEW`,
    )
  }
  if (isHostDirectory(dir)) return
  const foreign = readdirSync(dir).find(name => !NOBODYS.has(name) && !SHARD_NAME.test(name) && !isCompanion(name))
  if (foreign === undefined) return
  throw new UsageError(
    `${dir} is not empty, and has no ${HOST_FILE} (it holds "${foreign}"). Choose a new or empty one`,
  )
}

/**
 * Refuses to start a shard whose directory is missing: an empty node in its place would make that directory obsolete,
 * even if the directory reappears.
 * @throws UsageError
 */
export function refuseMissing(dir: string, shards: number): void {
  const present = presentShards(dir)
  for (let index = 0; index < Math.min(shards, readHostRecord(dir).shards); index++) {
    if (!present.includes(index)) throw missingShard(dir, index)
  }
}

export function missingShard(dir: string, index: number): UsageError {
  return new UsageError(
    `the data of ${join(dir, shardName(index))} is missing. Mount its disk, or restore it from a backup. ` +
      'To start that shard empty, add --replace-missing yes',
  )
}
