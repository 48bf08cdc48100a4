import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { CommandScheduler } from '../../../../src/exec/scheduler/command-scheduler.js'

const turn = () => new Promise(resolve => setImmediate(resolve))

t.test('works come by turns, each as long as the share lasts, and others have their turn in between', async t => {
  const clock = new FakeClock(1000)
  const log: string[] = []
  const scheduler = new CommandScheduler(clock, () => log.push('over'))
  const add = (name: string, pieces: number): void =>
    scheduler.add(isOver => {
      while (pieces > 0) {
        log.push(name)
        pieces--
        clock.advance(0.02)
        if (isOver()) break
      }
      if (pieces > 0) add(name, pieces)
    })
  add('a', 4)
  add('b', 2)
  add('c', 1)
  t.same(log, [], 'nothing runs at once')
  await turn()
  t.same(log.splice(0), ['a', 'a', 'a', 'over'], 'a share, and not more')
  await turn()
  t.same(log.splice(0), ['b', 'b', 'c', 'over'], 'the others first')
  await turn()
  t.same(log.splice(0), ['a', 'over'], 'and the rest of the first')
  await turn()
  t.same(log, [], 'nothing is left')
})

t.test('a work runs once in a turn, however short it is, and one runs in each, however long', async t => {
  const clock = new FakeClock(1000)
  let short = 0
  let long = 0
  const scheduler = new CommandScheduler(clock, () => undefined)
  const shortWork = (): void => {
    if (++short < 3) scheduler.add(shortWork)
  }
  scheduler.add(shortWork)
  await turn()
  t.equal(short, 1)
  await turn()
  await turn()
  t.equal(short, 3)
  const longWork = (): void => {
    clock.advance(50)
    if (++long < 3) scheduler.add(longWork)
  }
  scheduler.add(longWork)
  scheduler.add(longWork)
  await turn()
  t.equal(long, 1)
  await turn()
  t.equal(long, 2)
  for (let i = 0; i < 3; i++) await turn()
  t.equal(long, 4, 'both ended')
})

t.test('a scan that has had its share rests, other work does not, and the scan goes on later', async t => {
  const clock = new FakeClock(1000)
  const scheduler = new CommandScheduler(clock, () => undefined)
  scheduler.throttle.percent = 10
  const client = {}
  const log: string[] = []
  scheduler.addScan(() => clock.advance(50), client)
  await turn()
  scheduler.throttle.served([{}])
  const scanned = new Promise(resolve => scheduler.addScan(() => resolve(log.push('scan')), client))
  scheduler.add(() => log.push('other'))
  await new Promise(resolve => setTimeout(resolve, 10))
  await turn()
  t.same(log, ['other'])
  clock.advance(50)
  await scanned
  t.same(log, ['other', 'scan'])
})

t.test('a scan pays for its sends, and the next one cannot go on the credit that it has used up', async t => {
  const clock = new FakeClock(1000)
  let unsent = false
  const scheduler = new CommandScheduler(clock, () => {
    if (unsent) clock.advance(50)
    unsent = false
    scheduler.throttle.served([{}])
  })
  scheduler.throttle.percent = 10
  let second = false
  scheduler.addScan(() => (unsent = true), {})
  const scanned = new Promise(resolve => scheduler.addScan(() => resolve((second = true)), {}))
  for (let i = 0; i < 5; i++) await turn()
  t.notOk(second)
  clock.advance(50)
  await scanned
})
