import t from 'tap'
import { setImmediate as turn } from 'node:timers/promises'
import { Arrivals, UNNEEDED_MAX } from '../../src/queue/arrivals.js'

const LONG_MS = 600_000

/** A channel that notes its subscriptions. */
class Channel {
  begun = 0
  ended = 0
  wake: () => void = () => undefined
  fault: Error | undefined
  readonly arrivals = new Arrivals(async wake => {
    this.begun++
    await turn()
    if (this.fault !== undefined) throw this.fault
    this.wake = wake
    return async () => void this.ended++
  })

  /** As after a fetch that has just found nothing. */
  wait(ms = LONG_MS, signal?: AbortSignal): Promise<void> {
    return this.arrivals.wait(this.arrivals.version, ms, signal)
  }
}

t.test('waits share a subscription, and a notification wakes each of them', async t => {
  const channel = new Channel()
  await Promise.all([channel.wait(), channel.wait()])
  for (let i = 0; i < 2 * UNNEEDED_MAX; i++) {
    let woken = 0
    const waits = [channel.wait(), channel.wait()].map(wait => wait.then(() => woken++))
    await turn()
    t.equal(woken, 0)
    channel.wake()
    await Promise.all(waits)
  }
  t.same([channel.begun, channel.ended], [1, 0])
})

t.test('a fetch that was sent before the subscription or a notification is repeated at once', async t => {
  const channel = new Channel()
  for (const event of [() => channel.wait(), () => channel.wake()]) {
    const { version } = channel.arrivals
    await event()
    await t.resolves(channel.arrivals.wait(version, LONG_MS))
  }
})

t.test('a subscription that fails is told, and tried again by the next wait', async t => {
  const channel = new Channel()
  channel.fault = new Error('the server is away')
  await t.rejects(channel.wait(), { message: 'the server is away' })
  channel.fault = undefined
  await channel.wait()
  t.equal(channel.begun, 2)
})

t.test('notifications that nobody waits for end the subscription', async t => {
  const channel = new Channel()
  await channel.wait()
  await channel.wait(1)
  for (let i = 1; i < UNNEEDED_MAX; i++) channel.wake()
  t.equal(channel.ended, 0)
  channel.wake()
  t.equal(channel.ended, 1)
  await channel.wait()
  t.equal(channel.begun, 2)
})

t.test('it ends some time after the last wait, but not during a wait', async t => {
  const fires: (() => void)[] = []
  const timer = { unref: () => timer, refresh: () => timer }
  t.capture(globalThis, 'setTimeout', ((run: () => void) => (fires.push(run), timer)) as unknown as typeof setTimeout)
  const channel = new Channel()
  await channel.wait()
  const stop = new AbortController()
  const waiting = channel.wait(LONG_MS, stop.signal)
  fires[0]()
  t.equal(channel.ended, 0)
  stop.abort()
  await waiting
  fires[0]()
  t.equal(channel.ended, 1)
  await channel.wait()
  t.equal(channel.begun, 2)
})
