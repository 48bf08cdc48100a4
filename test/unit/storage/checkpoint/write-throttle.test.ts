import t from 'tap'
import { WriteThrottle } from '../../../../src/storage/checkpoint/write-throttle.js'

t.test('room is handed out gradually during a checkpoint, and never all of it', async t => {
  let nowUs = 0
  let releases = 0
  const clock = { nowMs: () => 0, nowUs: () => 0, monotonicUs: () => nowUs }
  const throttle = new WriteThrottle({ clock, poll: () => undefined, release: () => releases++ })
  throttle.checkpointStarted(1e6)
  const roomAt = (seconds: number) => {
    nowUs = seconds * 1e6
    return Array.from({ length: 200 }, (_, percent) => percent).findLast(percent => !throttle.isAhead(percent / 100))
  }
  t.same([0, 0.5, 1, 2, 1000].map(roomAt), [25, 57, 75, 89, 99])
  throttle.update(true)
  nowUs += 500
  throttle.update(false)
  throttle.update(false)
  t.same([releases, throttle.totalUs], [1, 500])
})
