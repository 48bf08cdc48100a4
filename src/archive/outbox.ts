// The directory journal/unarchived/: for each timeline that the archive does not have in full, what is known of it, and
// hard links to the segments that checkpoints have taken out of the journal. Methods throw the system's error.

import { randomBytes } from 'node:crypto'
import { linkSync, readFileSync, rmSync, statSync } from 'node:fs'
import { basename, join } from 'node:path'
import { assert } from '../base/assert.js'
import { makeDirectory, writeFileAtomically } from '../base/durable-file.js'
import { listSegments, systemFiles } from '../storage/wal/journal-segment.js'
import { namesIn } from './catalog.js'
import type { ShardNote } from './file-format.js'
import type { Moment, Origin } from './jobs.js'
import { timelineName, timelinesAmong } from './names.js'

export const OUTBOX_NAME = 'unarchived'
const STATE_NAME = 'timeline.json'
const VERSION = 1

interface State {
  /** The inode of the journal directory. A copy has another, and must not write to the original's timelines. */
  readonly inode: string
  readonly historyId: string
  readonly origin: Origin
  readonly primaryMs: number
  /** The last one that the archive has, and all later ones. */
  readonly shards: readonly ShardNote[]
  /** The node's last moment as a primary, until the archive has it. */
  readonly demoted?: Moment | undefined
  /** Set when the timeline has ended. */
  readonly last?: Moment
}

export class OutgoingTimeline {
  readonly name: string
  /** The sizes of its segments, by path. */
  readonly held = new Map<string, number>()

  constructor(
    readonly dir: string,
    public state: State,
  ) {
    this.name = basename(dir)
    for (const { path } of listSegments(dir)) this.held.set(path, statSync(path).size)
  }

  /** The change holds in memory even if it cannot be saved. */
  update(change: Partial<State>): void {
    assert(change.last === undefined || this.state.last === undefined, 'a timeline ends once')
    this.state = { ...this.state, ...change }
    const json = JSON.stringify({ ...this.state, version: VERSION })
    writeFileAtomically(join(this.dir, STATE_NAME), Buffer.from(`${json}\n`))
  }

  hold(segment: string): void {
    const path = join(this.dir, basename(segment))
    this.release([path])
    linkSync(segment, path)
    this.held.set(path, statSync(path).size)
  }

  release(paths: Iterable<string> = this.held.keys()): void {
    for (const path of paths) if (this.held.delete(path)) systemFiles.remove(path)
  }
}

export class Outbox {
  /** Oldest first. */
  readonly timelines: OutgoingTimeline[] = []
  readonly #dir: string
  readonly #inode: string
  #node = randomBytes(4).toString('hex')
  #number = 0

  /** The data directory must be locked. */
  constructor(journal: string) {
    this.#dir = join(journal, OUTBOX_NAME)
    this.#inode = String(statSync(journal, { bigint: true }).ino)
    for (const { node, number, name } of timelinesAmong(namesIn(this.#dir)).sort((a, b) => a.number - b.number)) {
      const dir = join(this.#dir, name)
      const state = readState(dir)
      if (state?.inode !== this.#inode) rmSync(dir, { recursive: true, force: true })
      else {
        this.timelines.push(new OutgoingTimeline(dir, state))
        this.#node = node
      }
      this.#number = number
    }
  }

  /** The one that new records belong to. */
  get current(): OutgoingTimeline | undefined {
    const last = this.timelines.at(-1)
    return last?.state.last === undefined ? last : undefined
  }

  get heldBytes(): number {
    return this.timelines.reduce((sum, { held }) => held.values().reduce((all, bytes) => all + bytes, sum), 0)
  }

  begin(state: Omit<State, 'inode'>): OutgoingTimeline {
    const name = timelineName({ history: state.historyId, node: this.#node, number: this.#number + 1 })
    makeDirectory(join(this.#dir, name))
    const timeline = new OutgoingTimeline(join(this.#dir, name), { ...state, inode: this.#inode })
    timeline.update({})
    this.#number++
    this.timelines.push(timeline)
    return timeline
  }

  remove(timeline: OutgoingTimeline): void {
    if (!this.timelines.includes(timeline)) return
    this.timelines.splice(this.timelines.indexOf(timeline), 1)
    timeline.release()
    rmSync(timeline.dir, { recursive: true, force: true })
  }
}

/** A server that runs without an archive ends the timelines. */
export function removeOutbox(journal: string): void {
  rmSync(join(journal, OUTBOX_NAME), { recursive: true, force: true })
}

function readState(dir: string): State | undefined {
  try {
    const state = JSON.parse(readFileSync(join(dir, STATE_NAME), 'utf8'))
    return state.version === VERSION ? state : undefined
  } catch {
    return undefined
  }
}
