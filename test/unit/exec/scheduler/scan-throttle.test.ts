import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { ScanThrottle } from '../../../../src/exec/scheduler/scan-throttle.js'

const [scanner, other] = [{}, {}]

/** Milliseconds that a scan gets of `ms`, while `client` is served every `everyMs`. */
function scannedMs(percent: number, ms: number, client: object, everyMs = 1): number {
  const clock = new FakeClock(1000)
  const throttle = new ScanThrottle(clock)
  throttle.percent = percent
  let scanned = 0
  for (let passed = 0; passed < ms; passed++) {
    const [rests, fromUs] = [throttle.mustRest, clock.monotonicUs()]
    clock.advance(1)
    if (!rests) {
      throttle.scanned(scanner, fromUs)
      scanned++
    }
    if (passed % everyMs === 0) throttle.served([client])
  }
  return scanned
}

t.test('beside others a scan gets its share, after a beginning at full speed', async t => {
  t.equal(scannedMs(10, 5, other), 5)
  t.ok(scannedMs(10, 20, other) < 10)
  t.equal(Math.round(scannedMs(10, 10_000, other) / 100), 10)
  t.equal(Math.round(scannedMs(50, 10_000, other) / 100), 50)
  t.equal(scannedMs(100, 10_000, other), 10_000)
})

t.test('it stands back neither for its own client nor, for long, for one that is seldom there', async t => {
  t.equal(scannedMs(10, 10_000, scanner), 10_000)
  t.ok(scannedMs(10, 10_000, other, 1000) > 9950)
})
