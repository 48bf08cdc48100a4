import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import type { ClientSession } from '../../../src/exec/clients/session.js'
import { Tick } from '../../../src/exec/tick.js'
import type { Commit } from '../../../src/exec/tick.js'

/** A tick whose commits are answered when the test does so, and sessions that note what happens to them. */
function setUp(isAtOnce = false) {
  const events: string[] = []
  const commits: Parameters<Commit>[0][] = []
  const clock = new FakeClock(0)
  const tick = new Tick(clock, done => {
    events.push('commit')
    if (isAtOnce) done()
    else commits.push(done)
  })
  const session = (name: string) => {
    const self = {
      enlisted: false,
      transport: name.endsWith('gathered') ? { endSends: () => events.push('end sends') } : {},
      sendAtOnce: () => name.startsWith('quick') && events.push(`send ${name}`) > 0,
      seal: () => {
        self.enlisted = false
        events.push(`seal ${name}`)
        return name
      },
      release: (output: string) => events.push(`release ${output}`),
      close: (when: string) => events.push(`close ${name} ${when}`),
      resume: () => events.push(`go on ${name}`),
    }
    return self as unknown as ClientSession
  }
  return { clock, events, commits, tick, session }
}

t.test('output is sealed when its commit has begun, and leaves when that is done', async t => {
  const { events, commits, tick, session } = setUp()
  const [a, b] = [session('a'), session('quick')]
  for (const each of [a, b, a]) tick.enlist(each)
  tick.end()
  t.same(events, ['commit', 'seal a', 'seal quick'])
  commits[0]()
  t.same(events.slice(3), ['release a', 'release quick'])
})

t.test('what was lost is not answered: the connections break', async t => {
  const { events, commits, tick, session } = setUp()
  tick.enlist(session('a'))
  tick.end()
  commits[0]('MISCONF lost')
  t.same(events.at(-1), 'close a now')
})

t.test('a tick does not wait for the commit of the one before', async t => {
  const { events, commits, tick, session } = setUp()
  const a = session('a')
  tick.enlist(a)
  tick.end()
  tick.enlist(a)
  tick.end()
  t.equal(commits.length, 2)
  t.same(events, ['commit', 'seal a', 'commit', 'seal a'])
})

t.test('clients that may go on do so first, and what they do belongs to this tick', async t => {
  const { events, tick, session } = setUp()
  const [a, b] = [session('a'), session('b')]
  a.resume = () => {
    events.push('a goes on')
    tick.enlist(a)
    tick.resume(b)
  }
  tick.resume(a)
  tick.begun = true
  tick.end()
  t.same(events, ['a goes on', 'go on b', 'commit', 'seal a'])
  t.equal(tick.begun, false)
})

t.test('a tick ends by itself behind what else is readable in this turn, once', async t => {
  const { events, tick, session } = setUp()
  tick.enlist(session('a'))
  tick.schedule()
  t.same(events, [])
  await new Promise(resolve => setImmediate(resolve))
  t.same(events, ['commit', 'seal a'])
  await new Promise(resolve => setImmediate(resolve))
  t.same(events.length, 2)
})

t.test('what was heard in a turn of the event loop is seen to at its end, once', async t => {
  const { events, tick, session } = setUp()
  const [a, b] = [session('a'), session('b')]
  tick.turnBegins()
  tick.enlist(a)
  tick.resume(b)
  t.same(events, [])
  tick.turnEnds()
  t.same(events, ['go on b', 'commit', 'seal a'])
  tick.turnBegins()
  tick.turnEnds()
  await new Promise(resolve => setImmediate(resolve))
  t.equal(events.length, 3, 'nothing is left for later')
})

t.test('what happens outside of a turn is seen to when the event loop comes round', async t => {
  const { events, tick, session } = setUp()
  tick.enlist(session('a'))
  t.same(events, [])
  await new Promise(resolve => setImmediate(resolve))
  t.same(events, ['commit', 'seal a'])
})

t.test('many that take their time go on in their order, some in each turn of the event loop', async t => {
  const { clock, tick } = setUp()
  const all = Array.from({ length: 100 }, (_, i) => i)
  const gone: number[] = []
  for (const i of all) tick.resume({ resume: () => (gone.push(i), clock.advance(0.1)) } as ClientSession)
  tick.end()
  tick.end()
  for (const count of [60, 80, 100]) {
    await new Promise(resolve => setImmediate(resolve))
    t.same(gone, all.slice(0, count))
  }
})

t.test('after a commit without a wait some leaves unsealed; the rest is sealed before any is released', async t => {
  const { events, tick, session } = setUp(true)
  for (const name of ['a', 'quick', 'b']) tick.enlist(session(name))
  tick.end()
  t.same(events, ['commit', 'seal a', 'send quick', 'seal b', 'release a', 'release b'])
})

t.test('what transports have gathered leaves when all have been asked, and before anything sealed', async t => {
  const { events, tick, session } = setUp(true)
  for (const name of ['slow', 'quick gathered', 'quick']) tick.enlist(session(name))
  tick.end()
  t.same(events, ['commit', 'seal slow', 'send quick gathered', 'send quick', 'end sends', 'release slow'])
})

t.test('a tick without activity commits nothing, unless an earlier commit is unfinished', async t => {
  const { events, commits, tick, session } = setUp()
  const turn = (work: () => void): string[] => {
    tick.turnBegins()
    tick.enlist(session('quick'))
    work()
    tick.turnEnds()
    return events.splice(0)
  }
  const idle = (): void => undefined
  t.same(turn(idle), ['send quick'])
  const recording = turn(() => tick.recorded())
  t.same(recording, ['commit', 'seal quick'])
  t.same(turn(idle), ['commit', 'seal quick'])
  for (const done of commits.splice(0)) done()
  t.same(turn(idle), ['release quick', 'release quick', 'send quick'])
})

t.test('a command that goes on after a flush is committed at the end of its tick', async t => {
  const { events, tick, session } = setUp(true)
  tick.turnBegins()
  tick.flush(session('script'))
  tick.turnEnds()
  t.same(events, ['commit', 'commit', 'seal script', 'release script'])
})
