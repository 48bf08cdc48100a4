// Refuses work that would exhaust memory. A full JavaScript heap ends the process instead of throwing, so whatever
// grows with a client's request is estimated and checked first. Small work is never checked.

import { getHeapStatistics } from 'node:v8'
import { ReplyError, replyErrors } from './errors.js'
import { availableMemory } from './process-limits.js'

export const UNCHECKED_BYTES = 4 * 1024 * 1024
/** Left for the young generation, which the heap's limit includes, and for other clients. */
export const RESERVE_BYTES = 64 * 1024 * 1024
/** What a command must leave, whatever it has estimated. The checkpoint thread takes that much when it starts. */
const FLOOR_BYTES = 96 * 1024 * 1024
/** The share of free memory that one command may take. */
const SHARE = 0.7
/** An array that grows much beyond this ends the process, however large the heap. */
const ITEMS_MAX = 100_000_000
/** Half of what a Map holds, because deleted entries count until it is rehashed. */
export const TABLE_ENTRIES_MAX = 2 ** 23
const TABLE_ENTRY_BYTES = 400
const ENTRIES_PER_CHECK = 4096

/** Estimated heap bytes of a string in a growing array, without its characters. */
export const STRING_BYTES = 40
/** The same for a string paired with a number in an object, in an array that gets sorted. */
export const SCORED_BYTES = 104
export const NUMBER_BYTES = 20
export const MAP_ENTRY_BYTES = 40

let promisedBytes = 0

/** Keeps `bytes` from all later checks, in place of an earlier promise. They are for storing what has been changed. */
export function promiseMemory(bytes: number): void {
  promisedBytes = bytes
}

function unpromisedMemory(): number {
  return availableMemory() - promisedBytes
}

export function freeHeap(): number {
  const heap = getHeapStatistics()
  return heap.heap_size_limit - heap.used_heap_size
}

function allowance(): number {
  return (Math.min(freeHeap(), unpromisedMemory()) - RESERVE_BYTES) * SHARE
}

/** How many items of `bytesEach` one command may hold. */
export function itemsThatFit(bytesEach: number): number {
  return Math.floor(Math.max(allowance(), UNCHECKED_BYTES) / bytesEach)
}

export function fitsInHeap(bytes: number): boolean {
  return bytes <= UNCHECKED_BYTES || bytes <= allowance()
}

/** Whether buffers of `heldBytes` may grow further. They stop at about half of the memory that was free. */
export function buffersMayGrow(heldBytes: number): boolean {
  return heldBytes + RESERVE_BYTES < unpromisedMemory()
}

/** Whether `bytes` of new buffers would stay within that bound. */
export function buffersFit(bytes: number): boolean {
  return bytes <= UNCHECKED_BYTES || buffersMayGrow(2 * bytes)
}

/**
 * Adapts a check to an amount that grows in many small steps. `fits` reads several files of the kernel, so the
 * returned function asks for UNCHECKED_BYTES extra, and asks again only when those are used. A refusal is final.
 */
export function checkedAhead(fits: (bytes: number) => boolean): (bytes: number) => boolean {
  let [checkedBytes, hasRoom] = [UNCHECKED_BYTES, true]
  return bytes => {
    if (hasRoom && bytes > checkedBytes) hasRoom = fits((checkedBytes = bytes + UNCHECKED_BYTES))
    return hasRoom
  }
}

/** Whether a table that clients fill (subscriptions, watched keys) may grow from `size` by `added` entries. */
export function entriesFit(size: number, added: number): boolean {
  if ((size % ENTRIES_PER_CHECK) + added < ENTRIES_PER_CHECK) return size < TABLE_ENTRIES_MAX
  // A growing table is copied.
  return size + added <= TABLE_ENTRIES_MAX && added * TABLE_ENTRY_BYTES + 2 * size * MAP_ENTRY_BYTES <= allowance()
}

/** @throws ReplyError OOM unless `entriesFit` */
export function requireEntries(size: number, added: number): void {
  if (!entriesFit(size, added)) throw new ReplyError(replyErrors.noMemory)
}

/** The working memory of one command. It must be charged before the command changes anything. */
export class WorkingMemory {
  #bytes = 0
  #items = 0
  #allowedBytes: number | undefined
  /** The estimates leave out garbage and the pages that the command loads. */
  #leavesRoom: ((bytes: number) => boolean) | undefined = undefined

  /** @param replaying a command from the journal was acknowledged, so it is never refused */
  constructor(replaying = false) {
    this.#allowedBytes = replaying ? Infinity : undefined
  }

  /** Accounts for `items` array elements of `bytesEach`. @throws ReplyError OOM */
  charge(bytesEach: number, items = 1): void {
    this.#items += items
    this.#bytes += bytesEach * items
    if (this.#bytes <= UNCHECKED_BYTES || this.#allowedBytes === Infinity) return
    this.#allowedBytes ??= allowance()
    this.#leavesRoom ??= checkedAhead(() => unpromisedMemory() > FLOOR_BYTES)
    const fits = this.#bytes <= this.#allowedBytes && this.#items <= ITEMS_MAX && this.#leavesRoom(this.#bytes)
    if (!fits) throw new ReplyError(replyErrors.noMemory)
  }
}
