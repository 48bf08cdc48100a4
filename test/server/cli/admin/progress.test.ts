import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { Progress } from '../../../../src/cli/admin/progress.js'

t.test('a line now and then, none for what is quick', async t => {
  const lines: string[] = []
  const clock = new FakeClock(0)
  const output = { out: () => undefined, err: (text: string) => void lines.push(text) }
  const progress = new Progress(output, 'read % pages', 1000, clock)
  for (let i = 0; i < 500; i++) progress.step()
  t.same(lines, [])
  clock.advance(2500)
  progress.update()
  t.same(lines, ['read 500 of 1000 pages (50 %)\n'])
  progress.update(700)
  t.equal(lines.length, 1, 'and then silence for a while')
  clock.advance(2500)
  progress.update(700)
  t.equal(lines[1], 'read 700 of 1000 pages (70 %)\n')
  clock.advance(2500)
  progress.update(1200)
  t.equal(lines[2], 'read 1200 pages\n', 'a total that was too low is left out')
})
