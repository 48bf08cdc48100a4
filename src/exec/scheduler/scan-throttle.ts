// Scans stand back: while other clients are being served, reading ranges from the disk and writing long replies get a
// set share of the main thread's time. Short pieces alone do not do that: beside a thread that is never idle, every
// command meets a piece under way or the collection of its garbage.

import type { Clock } from '../../base/clock.js'

/** So much goes at full speed after a quiet time: a reply of a MiB is no scan. */
const CREDIT_US_MAX = 5000
/** One long piece, or a thread that was not running, is not made up for beyond this. */
const DEBT_US_MAX = 2000
/** Others are there when one was served so lately: a health check now and then slows nobody. */
const OTHERS_US = 3000
/** For so long a scanner's other commands, its XACKs say, do not count as those of others. */
const SCANNER_US = 100_000

export class ScanThrottle {
  /** scan-share-percent. */
  percent = 100
  readonly #clock: Clock
  readonly #scannedUs = new WeakMap<object, number>()
  #creditUs = CREDIT_US_MAX
  #creditedUs = -Infinity
  #othersUs = -Infinity
  #scanning = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** A piece of a client's scan is over that began at `fromUs`. */
  scanned(client: object, fromUs: number): void {
    const nowUs = this.#clock.monotonicUs()
    this.#scannedUs.set(client, nowUs)
    this.#scanning = true
    this.#creditUs = Math.max(this.#creditAt(nowUs) - (nowUs - fromUs), -DEBT_US_MAX)
    this.#creditedUs = nowUs
  }

  /** At the end of each tick. */
  served(clients: readonly object[]): void {
    if (!this.#scanning) return
    const nowUs = this.#clock.monotonicUs()
    this.#scanning = nowUs - this.#creditedUs < SCANNER_US
    if (clients.some(one => nowUs - (this.#scannedUs.get(one) ?? -Infinity) > SCANNER_US)) this.#othersUs = nowUs
  }

  get mustRest(): boolean {
    const nowUs = this.#clock.monotonicUs()
    return this.percent < 100 && nowUs - this.#othersUs < OTHERS_US && this.#creditAt(nowUs) < 0
  }

  #creditAt(nowUs: number): number {
    return Math.min(this.#creditUs + ((nowUs - this.#creditedUs) * this.percent) / 100, CREDIT_US_MAX)
  }
}
