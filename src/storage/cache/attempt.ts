// One run of a command, as the executor and the store see it. The executor arms the attempt, and the command's first
// change disarms it. While the attempt is armed, the store answers a cold read with a PageMiss instead of blocking.
// Commands use cold-access.ts.
//
// Invariant: a command ends with a PageMiss only while it has changed nothing.

import { assert } from '../../base/assert.js'
import type { StoreObject } from '../row.js'
import type { PageMiss, RowRef } from './page-misses.js'
import { ReadHistory } from './read-history.js'
import { UnjournaledChanges } from './unjournaled-changes.js'

/** The rows that were already fetched for a retried operation, and so cannot cause another miss. */
export interface ArrivedRows {
  has(row: RowRef): boolean
}

/** Rows that one attempt reads from the kernel's cache before it yields: about a millisecond. */
const DIRECT_READS_PER_RUN = 64

export class Attempt {
  readonly reads = new ReadHistory()
  readonly changes = new UnjournaledChanges()
  /** The running command may be run again, and has changed nothing. */
  armed = false
  /** Undefined unless the command has missed before. */
  arrived: ArrivedRows | undefined = undefined
  directReadsLeft = 0
  /** The miss of a command that returns instead of throwing. */
  suspension: PageMiss | undefined = undefined
  #mayScan = false

  /** @param mayScan whether the command's long range reads are throttled */
  arm(arrived: ArrivedRows | undefined, mayScan = false): void {
    assert(this.suspension === undefined, 'whoever runs a command takes its suspension')
    if (this.reads.coldCommandsLeft > 0) this.reads.coldCommandsLeft--
    this.armed = true
    this.#mayScan = mayScan
    this.directReadsLeft = DIRECT_READS_PER_RUN
    this.arrived = arrived
  }

  /** Call after a command has returned. */
  takeSuspension(): PageMiss | undefined {
    const miss = this.suspension
    if (miss === undefined) return undefined
    assert(this.armed, 'a suspended command changes nothing more')
    this.suspension = undefined
    return miss
  }

  /** Call before a change to stored data. @param owner the object that changes, if there is one */
  changing(owner?: StoreObject): void {
    this.armed = false
    this.changes.add(owner)
  }

  /** Call for each row that is requested from the store. */
  noteRead(): void {
    this.reads.add(!this.armed)
  }

  /** Whether a read of this row throws a PageMiss rather than wait for the device. */
  mayMiss(row: RowRef): boolean {
    return this.armed && this.arrived?.has(row) !== true
  }

  get mayScan(): boolean {
    return this.armed && this.#mayScan
  }

  /** Counts a read from the kernel's cache. False when the command has had its share, and should miss instead. */
  takeDirectRead(): boolean {
    return --this.directReadsLeft >= 0
  }

  /** The last command that was armed has used or given up some of its reads from the kernel's cache. */
  get hasReadDirectly(): boolean {
    return this.directReadsLeft < DIRECT_READS_PER_RUN
  }
}
