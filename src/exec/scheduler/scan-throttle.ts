// Limits scans, which read long ranges from the disk or write long replies, to a share of the main thread while other
// clients are served. Short slices alone would not do: on a thread that is never idle, every command waits for one.

import type { Clock } from 'millrace-shared/clock'

/** This much runs at full speed after a quiet time, so that a reply of a MiB is not throttled. */
const CREDIT_US_MAX = 5000
/** A scan owes at most this after one long slice, or after a time in which the thread did not run. */
const DEBT_US_MAX = 2000
/** Other clients count only if one was served this recently, so that a health check slows no scan. */
const OTHERS_US = 3000
/** For this long after a slice, a scanning client's other commands, such as XACK, are not those of others. */
const SCANNER_US = 100_000

export class ScanThrottle {
  /** scan-share-percent. */
  percent = 100
  /** A scan has run lately. */
  isScanning = false
  readonly #clock: Clock
  readonly #scannedUs = new WeakMap<object, number>()
  #creditUs = CREDIT_US_MAX
  #creditedUs = -Infinity
  #othersUs = -Infinity

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** A slice of a client's scan, which began at `fromUs`, has ended. */
  scanned(client: object, fromUs: number): void {
    const nowUs = this.#clock.monotonicUs()
    this.#scannedUs.set(client, nowUs)
    this.isScanning = true
    this.#creditUs = Math.max(this.#creditAt(nowUs) - (nowUs - fromUs), -DEBT_US_MAX)
    this.#creditedUs = nowUs
  }

  /** At the end of each tick while `isScanning`. */
  served(clients: readonly object[]): void {
    const nowUs = this.#clock.monotonicUs()
    this.isScanning = nowUs - this.#creditedUs < SCANNER_US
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
