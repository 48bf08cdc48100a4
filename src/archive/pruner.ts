// Deletes outdated files: those of the node's own timelines, and timelines of its data that other nodes have ended.

import { rm, rmdir } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { assert } from '../base/assert.js'
import { shardOf, timelineOf } from './catalog.js'
import type { Timeline } from './catalog.js'
import type { Jobs, OnProgress } from './jobs.js'
import { listDirectory } from './listing.js'
import type { Listings } from './listing.js'
import { parseTimelineName, timelinesAmong } from './names.js'
import { cutoffOf, latestMsOf, outdatedFiles } from './retention.js'

type Job = Jobs['prune']['job']

export class Pruner {
  readonly #listings: Listings
  /** Other nodes' timelines by path. Such a one is listed again only when the cutoff has passed what it had. */
  readonly #others = new Map<string, { readonly latestMs: number; readonly shard: string | undefined }>()

  constructor(listings: Listings) {
    this.#listings = listings
  }

  /** One call at a time. */
  async prune(job: Job, onProgress: OnProgress): Promise<void> {
    const { archive } = job
    const { node, number } = parseTimelineName(job.timeline)!
    const found = timelinesAmong(await listDirectory(archive))
    const names = found.filter(one => one.node === node && one.number <= number).sort((a, b) => a.number - b.number)
    if (names.at(-1)?.name !== job.timeline) return
    const own = await Array.fromAsync(names, ({ name }) => this.#listings.of(archive, name).timeline())
    const outdated = outdatedFiles(own, job)
    const current = own.at(-1)!
    const newest = [current.bases.at(-1), current.segments.at(-1)]
    assert(!outdated.some(file => newest.includes(file)), 'the newest base and segment are never pruned')
    for (const { path } of outdated) {
      const listing = this.#listings.of(archive, basename(dirname(path)))
      listing.drop(basename(path))
      await rm(path, { force: true }).catch(error => listing.add(basename(path)).then(() => Promise.reject(error)))
      onProgress(0)
    }
    const gone = new Set(outdated)
    for (const { name, path, bases, segments } of own.slice(0, -1)) {
      if (![...bases, ...segments].every(file => gone.has(file))) continue
      this.#listings.forget(archive, name)
      await removeDirectory(path)
    }
    const others = found.filter(one => one.node !== node)
    await this.#pruneOthers(job, current, others, onProgress)
  }

  async #pruneOthers(
    job: Job,
    current: Timeline,
    others: readonly Pick<Timeline, 'name' | 'history'>[],
    onProgress: OnProgress,
  ): Promise<void> {
    const cutoffMs = cutoffOf(current, job)
    if (cutoffMs === 0 || others.length === 0) return
    const ownShard = shardOf(current)
    for (const { name, history } of others) {
      const path = join(job.archive, name)
      const isRelated = (shard: string | undefined): boolean =>
        history === current.history || (ownShard !== undefined && shard === ownShard)
      const known = this.#others.get(path)
      if (history !== current.history && ownShard === undefined) continue
      if (known !== undefined && (known.latestMs >= cutoffMs || !isRelated(known.shard ?? ownShard))) continue
      const timeline = timelineOf(job.archive, name, await listDirectory(path))
      const [latestMs, shard] = [latestMsOf(timeline, job.nowMs), shardOf(timeline)]
      this.#others.set(path, { latestMs, shard })
      // One without files is just beginning.
      if (latestMs === 0 || latestMs >= cutoffMs || !isRelated(shard)) continue
      for (const file of [...timeline.bases, ...timeline.segments]) {
        await rm(file.path, { force: true })
        onProgress(0)
      }
      this.#others.delete(path)
      await removeDirectory(path)
    }
  }
}

/** One that holds somebody else's files stays. */
function removeDirectory(path: string): Promise<void> {
  return rmdir(path).catch(() => undefined)
}
