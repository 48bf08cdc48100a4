// What an archive holds, as the names of its files tell it.

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { hasCode } from '../base/durable-file.js'
import { unlessCorrupt } from '../base/errors.js'
import { readSegmentHeader } from './file-format.js'
import type { SegmentHeader } from './file-format.js'
import { parseBaseName, parseSegmentName, parseTimelineName, timelinesAmong } from './names.js'
import type { BaseName, SegmentName, TimelineName } from './names.js'

export type Base = BaseName & { readonly path: string }
export type Segment = SegmentName & { readonly path: string }

export interface Timeline extends TimelineName {
  readonly name: string
  readonly path: string
  /** Both in order of position, whatever the clock did. */
  readonly bases: readonly Base[]
  readonly segments: readonly Segment[]
}

/** Each node's timelines are in their order. @throws the system's error */
export function readCatalog(archive: string): Timeline[] {
  return timelinesAmong(namesIn(archive))
    .map(({ name }) => readTimeline(archive, name))
    .sort((a, b) => a.number - b.number)
}

/** One that does not exist is empty. */
export function readTimeline(archive: string, name: string): Timeline {
  return timelineOf(archive, name, namesIn(join(archive, name)))
}

export function timelineOf(archive: string, name: string, files: Iterable<string>): Timeline {
  const path = join(archive, name)
  const bases: Base[] = []
  const segments: Segment[] = []
  for (const file of files) {
    const [base, segment] = [parseBaseName(file), parseSegmentName(file)]
    if (base !== undefined) bases.push({ ...base, path: join(path, file) })
    if (segment !== undefined) segments.push({ ...segment, path: join(path, file) })
  }
  bases.sort((a, b) => a.sequence - b.sequence || a.atMs - b.atMs)
  segments.sort((a, b) => a.end - b.end || a.first - b.first || a.serial - b.serial)
  return { ...parseTimelineName(name)!, name, path, bases, segments }
}

export function namesIn(dir: string): string[] {
  try {
    return readdirSync(dir)
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return []
    throw error
  }
}

/** Of the last segment that has a readable one. */
export function lastHeaderOf({ segments }: Timeline): SegmentHeader | undefined {
  return firstHeaderIn(segments.toReversed())
}

/** Passes over those that cannot be read. */
export function firstHeaderIn(segments: readonly Segment[]): SegmentHeader | undefined {
  const headers = segments.values().map(({ path }) => unlessCorrupt(() => readSegmentHeader(path), undefined))
  return headers.find(header => header !== undefined)
}

export function shardOf(timeline: Timeline): string | undefined {
  return lastHeaderOf(timeline)?.shards.at(-1)?.evidence.shard.id
}
