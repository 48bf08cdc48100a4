// Copies a paged stream in steps while others change it. The first pass copies everything, and each further pass what
// has changed during the one before. See docs/internals/storage.md#copying-a-stream.
//
// Invariants: (1) after a pass during which no row of the source was marked dirty, the copy equals the source; (2)
// between two steps the copy can be stored, loaded and dropped, but its parts need not agree with each other.

import { assert } from '../../../base/assert.js'
import { compareIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Row } from '../../../storage/row.js'
import { extensionType } from '../extension-type.js'
import type { ExtensionCopy } from '../extension-type.js'
import type { RemovalWatcher } from '../stream-record.js'
import type { CopiedStream } from './copied-stream.js'
import { CopyStep } from './copy-step.js'
import type { PartCopy } from './copy-step.js'
import { EntriesCopy } from './entries-copy.js'
import { GroupsCopy } from './groups-copy.js'
import type { GroupsHost } from './groups-copy.js'
import { NodesCopy } from './nodes-copy.js'
import { ProducersCopy } from './producers-copy.js'

/** A pass that takes more than this share of the one before shows that the copy does not catch up. */
const SHRINKING = 3 / 4
/** Deletions that wait for the copy: from here on writers should wait, and from here on the copy is given up. */
const DELETIONS = { many: 16_384, max: 262_144 } as const

export class StreamCopy<S extends CopiedStream> implements RemovalWatcher, Disposable {
  /** It cannot catch up any more. */
  isVoid = false
  /** The passes that have not brought it closer to its end. */
  futilePasses = 0
  readonly #entries: EntriesCopy
  readonly #nodes: NodesCopy
  readonly #groups: GroupsCopy
  readonly #producers: ProducersCopy
  #extension: ExtensionCopy | undefined
  readonly #parts: readonly PartCopy[]
  #part = 0
  #hasChanged = false
  /** The work of this pass and of the one before, in steps. */
  #work = 0
  #earlierWork = Infinity
  /** Those that this pass must apply, and later ones. */
  #dueDeletions: StreamId[] = []
  #deletions: StreamId[] = []
  #wasDeleting = false
  #hasChangedParts = false
  readonly #removedBefore: number

  /** Both streams must stay loaded until this is disposed of. */
  constructor(
    readonly source: S,
    readonly target: S,
    host: GroupsHost,
  ) {
    target.sourceCompression = source.compression
    this.#entries = new EntriesCopy(source, target)
    this.#nodes = new NodesCopy(source, target)
    this.#groups = new GroupsCopy(source, target, host, (from, to, step) =>
      this.#extensionCopy.advanceGroup(from, to, step),
    )
    this.#producers = new ProducersCopy(source, target)
    const deletions: PartCopy = {
      beginPass: () => void (this.#dueDeletions = this.#deletions.splice(0)),
      advance: step => this.#delete(this.#dueDeletions, step),
    }
    const extension: PartCopy = {
      beginPass: () => this.#extension?.beginPass(),
      advance: step => !source.isExtended || this.#extensionCopy.advance(step),
    }
    this.#parts = [deletions, this.#entries, this.#nodes, this.#producers, this.#groups, extension]
    this.#removedBefore = this.#removed
    this.#beginPass()
    source.rows.watchers?.add(this.#note)
    ;(source.watchers ??= new Set()).add(this)
  }

  [Symbol.dispose](): void {
    const { source } = this
    source.rows.watchers?.delete(this.#note)
    source.watchers?.delete(this)
    if (source.watchers?.size === 0) source.watchers = undefined
  }

  /** Entries are deleted faster than the copy follows. */
  get isFlooded(): boolean {
    return this.#deletions.length > DELETIONS.many
  }

  /** Whether the copy, or its stored form, may hold data that the source has lost. */
  get mayHoldRemoved(): boolean {
    return this.#hasChangedParts || this.#removed !== this.#removedBefore
  }

  deleted(id: StreamId): void {
    const { target } = this
    if (this.isVoid || (compareIds(id, target.lastId) > 0 && target.nodes.count === 0)) return
    this.isVoid = this.#deletions.push(id) > DELETIONS.max
  }

  rewound(): void {
    this.isVoid = true
  }

  /**
   * True if the copy equals the source, but for what finish() adds.
   * @throws PageMiss if it could do nothing; CorruptionError, and what the host throws
   */
  advance(step: CopyStep): boolean {
    assert(!this.isVoid, 'a void copy is given up')
    const { attempt, misses } = this.source.rows
    const { hasUnjournaled } = attempt.changes
    // Left to the budget, so many would stay that a collection of them takes long.
    if (this.#groups.walk.hasBegun) for (const { groupTable } of [this.source, this.target]) groupTable.unloadSurplus()
    try {
      // A first pass may take hours, so deletions get every other step.
      if (this.#wasDeleting || this.#deletions.length < step.rowsLeft) this.#advance(step)
      else while (!step.isOver && !this.#delete(this.#deletions, step));
    } catch (error) {
      // No key has changed, so none must be quarantined.
      attempt.changes.hasUnjournaled = hasUnjournaled
      if (step.used === 0 || !misses.isMiss(error)) throw error
    }
    this.#wasDeleting = !this.#wasDeleting
    return this.#isCurrent
  }

  /** Right after advance() has returned true. */
  finish(): void {
    const { source, target } = this
    target.copyCounters(source)
    this.#groups.finish()
    this.#producers.finish()
    this.#extension?.finish()
    const isEqual = target.length === source.length && target.nodes.count === source.nodes.count
    assert(isEqual && target.groupCount === source.groupCount, 'a copy hears of every change of its source')
  }

  get #isCurrent(): boolean {
    return this.#part === this.#parts.length && !this.#hasChanged
  }

  get #removed(): number {
    return this.source.entries.removed
  }

  get #extensionCopy(): ExtensionCopy {
    return (this.#extension ??= extensionType().copyInSteps(this.source, this.target))
  }

  readonly #note = (row: Row): void => {
    const isOfGroup = this.#groups.walk.note(row)
    if (!isOfGroup && row.owner !== this.source.object) return
    this.#producers.note(row)
    this.#hasChanged = true
    this.#hasChangedParts ||=
      this.#extension !== undefined || this.#producers.hasBegun || (isOfGroup && this.#groups.walk.hasBegun)
  }

  #advance(step: CopyStep): void {
    while (!this.#isCurrent && !step.isOver) {
      if (this.#part === this.#parts.length) this.#beginPass()
      const { used } = step
      try {
        if (this.#parts[this.#part].advance(step)) this.#part++
      } finally {
        this.#work += step.used - used
      }
    }
  }

  #beginPass(): void {
    if (this.#part > 0) {
      if (this.#work >= this.#earlierWork * SHRINKING) this.futilePasses++
      this.#earlierWork = this.#work
    }
    this.#part = this.#work = 0
    this.#hasChanged = false
    for (const part of this.#parts) part.beginPass()
  }

  /** Applies one of the deletions. True if there is none. */
  #delete(ids: StreamId[], step: CopyStep): boolean {
    const id = ids.at(-1)
    if (id === undefined) return true
    this.#entries.remove(id, step)
    this.#nodes.refresh(id, step)
    step.write({ rows: 1 / 4 }, () => void ids.pop())
    return false
  }
}

/** Fills a new stream without a pause. */
export function copyAtOnce(source: CopiedStream, target: CopiedStream): void {
  using copy = new StreamCopy(source, target, { admit: () => undefined, freeLazily: rest => rest.drop() })
  while (!copy.advance(new CopyStep(source.rows, { entries: 16_384, rows: 1024 })));
  copy.finish()
}
