// Work that can wait, such as bringing cold pages in and writing long replies: it gets a bounded share of each turn of
// the event loop, behind the commands that came in it and whose replies have left, so that however much of it there is,
// whoever asks for what is in memory waits for one share at most.
//
// Invariants: (1) works come by turns: each runs once at most in a turn, in the order in which they were added; (2) one
// runs in each turn, whatever it takes; (3) it runs between commands.

import type { Clock } from '../../base/clock.js'
import { ScanThrottle } from './scan-throttle.js'

/** What others may be kept waiting for in a turn; beside it a turn of the loop itself costs little. */
const SHARE_US = 50
/** Resumed commands get as much time as all else took since their last slice, within these bounds. */
const FOREGROUND_US_MIN = 250
const FOREGROUND_US_MAX = 1000
const REST_MS = 1

/** Does a piece, more of it until isOver() says so, and adds itself again when there is more to do. */
export type Work = (isOver: () => boolean) => void

export class Scheduler {
  readonly throttle: ScanThrottle
  readonly #clock: Clock
  readonly #afterwards: () => void
  readonly #works: Work[] = []
  readonly #foreground: Work[] = []
  readonly #resting: (() => void)[] = []
  readonly #wake = (): void => this.#resting.splice(0).forEach(again => again())
  #scheduled = false
  /** On the monotonic clock; Infinity outside a foreground slice. */
  #foregroundOverUs = Infinity
  /** When the last slice ended, if it left work; else Infinity. */
  #leftUs = Infinity
  readonly #turn = (): void => this.#run()

  /** @param afterwards called at the end of each share: what was answered in it may leave */
  constructor(clock: Clock, afterwards: () => void) {
    this.throttle = new ScanThrottle(clock)
    this.#clock = clock
    this.#afterwards = afterwards
  }

  add(work: Work): void {
    this.#works.push(work)
    this.#schedule()
  }

  /** As add(), for ordinary commands that were suspended: they are as urgent as new requests. */
  addForeground(work: Work): void {
    this.#foreground.push(work)
    this.#schedule()
  }

  /** A resumed pipeline has used up the slice, and its next command should wait for another. */
  get isForegroundOver(): boolean {
    return this.#foregroundOverUs !== Infinity && this.#clock.monotonicUs() >= this.#foregroundOverUs
  }

  /** As add(), of a piece of a scan by `client`: it comes when the pace allows. */
  addScan(work: Work, client: object): void {
    this.add(isOver => {
      // Not asked before: several that wake together would all go on the same credit.
      if (this.throttle.mustRest) {
        if (this.#resting.push(() => this.addScan(work, client)) === 1) setTimeout(this.#wake, REST_MS)
        return
      }
      const fromUs = this.#clock.monotonicUs()
      work(isOver)
      // Sending what it has answered is part of its cost.
      this.#afterwards()
      this.throttle.scanned(client, fromUs)
    })
  }

  // An immediate: the loop asks the sockets before it runs the next one.
  #schedule(): void {
    if (this.#scheduled) return
    this.#scheduled = true
    setImmediate(this.#turn)
  }

  #run(): void {
    this.#scheduled = false
    if (this.#foreground.length > 0) this.#runForeground()
    if (this.#works.length > 0) this.#runSlice(this.#works, this.#clock.monotonicUs() + SHARE_US)
    if (this.#foreground.length + this.#works.length > 0) this.#schedule()
  }

  #runForeground(): void {
    const nowUs = this.#clock.monotonicUs()
    this.#foregroundOverUs = nowUs + Math.min(Math.max(nowUs - this.#leftUs, FOREGROUND_US_MIN), FOREGROUND_US_MAX)
    this.#runSlice(this.#foreground, this.#foregroundOverUs)
    this.#foregroundOverUs = Infinity
    this.#leftUs = this.#foreground.length > 0 ? this.#clock.monotonicUs() : Infinity
  }

  #runSlice(works: Work[], overUs: number): void {
    let left = works.length
    const isOver = (): boolean => this.#clock.monotonicUs() >= overUs
    do works.shift()!(isOver)
    while (--left > 0 && !isOver())
    this.#afterwards()
  }
}
