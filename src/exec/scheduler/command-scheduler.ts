// Queues the parts of clients' commands that run later: commands that were suspended for a cold read, long replies and
// large requests. Each queue is served by a task, so a client whose data is in memory waits for one slice of each.
//
// Invariant: a work runs at most once in a slice, in the order in which the works were added.

import type { Clock } from 'millrace-shared/clock'
import { Task } from '../../base/task.js'
import type { IsOver, SliceLimits } from '../../base/task.js'
import { ScanThrottle } from './scan-throttle.js'

/** Resumed commands get as much time as everything else took since their last slice. */
const FOREGROUND: SliceLimits = { minUs: 250, catchUp: { share: 1, maxUs: 1000 }, isForeground: true }
/** Short for the sake of other clients, and still long beside the cost of an iteration. */
const BACKGROUND: SliceLimits = { minUs: 50, isForeground: true }
/** One pipeline's turn in a foreground slice. A client whose data is in memory waits for about two. */
const TURN_US = 250
const REST_MS = 1

/** Works until isOver() says so, and adds itself again if there is more to do. */
export type Work = (isOver: IsOver) => void

export class CommandScheduler {
  readonly throttle: ScanThrottle
  readonly #clock: Clock
  readonly #afterSlice: () => void
  readonly #foreground: Work[] = []
  readonly #background: Work[] = []
  readonly #foregroundTask: Task
  readonly #backgroundTask: Task
  readonly #throttled: (() => void)[] = []
  /** When the turn of the running foreground work ends. */
  #turnUntilUs: number | undefined = undefined

  /** @param afterSlice sends the replies that a slice has written */
  constructor(clock: Clock, afterSlice: () => void) {
    this.throttle = new ScanThrottle(clock)
    this.#clock = clock
    this.#afterSlice = afterSlice
    this.#backgroundTask = new Task(clock, BACKGROUND, isOver => this.#runSlice(this.#background, isOver))
    this.#foregroundTask = new Task(clock, FOREGROUND, isOver => this.#runSlice(this.#foreground, isOver))
  }

  add(work: Work): void {
    this.#background.push(work)
    this.#backgroundTask.wake()
  }

  /** For ordinary commands that were suspended, which are as urgent as new requests. */
  addForeground(work: Work): void {
    this.#foreground.push(work)
    this.#foregroundTask.wake()
  }

  /** A resumed client's commands are running in a foreground slice. */
  get isInTurn(): boolean {
    return this.#turnUntilUs !== undefined
  }

  /** A resumed pipeline has used up its turn, and its next command should wait for another slice. */
  get isTurnOver(): boolean {
    return this.#turnUntilUs !== undefined && this.#clock.monotonicUs() >= this.#turnUntilUs
  }

  /** For a step of a client's scan, which runs when the throttle allows it. */
  addScan(work: Work, client: object): void {
    this.add(isOver => {
      // Asked only now, or several scans that wake together would all spend the same credit.
      if (this.throttle.mustRest) return this.#retryLater(() => this.addScan(work, client))
      const fromUs = this.#clock.monotonicUs()
      work(isOver)
      // Sending its reply is part of a scan's cost.
      this.#afterSlice()
      this.throttle.scanned(client, fromUs)
    })
  }

  #retryLater(retry: () => void): void {
    if (this.#throttled.push(retry) === 1) setTimeout(() => this.#throttled.splice(0).forEach(one => one()), REST_MS)
  }

  #runSlice(works: Work[], isOver: IsOver): number | undefined {
    let left = works.length
    do {
      if (works === this.#foreground) this.#turnUntilUs = this.#clock.monotonicUs() + TURN_US
      works.shift()!(isOver)
    } while (--left > 0 && !isOver())
    this.#turnUntilUs = undefined
    this.#afterSlice()
    return works.length > 0 ? 0 : undefined
  }
}
