// A stream that changes at random between the steps of its COPY: the copy equals the stream at the last step.

import t from 'tap'
import { checkDirectory } from '../../../src/cli/admin/directory-check.js'
import { Hold } from '../../../src/keyspace/running-copies.js'
import type { Stream } from '../../../src/types/stream/stream.js'
import { seeded, sized } from '../../support/seeded.js'
import type { Seeded } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { QUIET, START_MS, TimerFixture } from '../delivery/timer-fixture.js'
import { freeAll, holdOf, inSteps, stateOf } from './between-steps.js'

/** Runs the lines without naming their keys, so that only a hold on all writes stops it. */
const UNDECLARED = `for _, line in ipairs(ARGV) do
  local words = {}
  for word in line:gmatch('%S+') do words[#words + 1] = word end
  redis.pcall(unpack(words))
end`
/** Ahead of the clock, so that generated IDs count up. */
const MS = 2 * START_MS
const SETUPS = {
  plain: [],
  'many groups': Array.from({ length: 80 }, (_, i) => `XGROUP CREATE s many${i} 0`),
  policies: [
    'XCFGSET s GROUP g ACKWAIT 50 MAXDELIVER 3 FAIRBY t',
    'XCFGSET s GROUP h ORDERBY t',
    'XCFGSET s MAXLEN 150',
  ],
  jobs: ['XJOBSET s g f', 'XCFGSET s GROUP g MAXDELIVER 2'],
}

function changesOf(random: Seeded, setup: string, last: () => number): (() => string[])[] {
  const fromEnd = (back: number): string => `${MS}-${Math.max(last() - back, 1)}`
  let jobs = 0
  const some = (count: number, line: () => string): string[] => Array.from({ length: random.between(1, count) }, line)
  const id = (): string => fromEnd(random.below(random.pick([3, 30, 200])))
  const group = (): string => random.pick(['g', 'g', 'h', `many${random.below(80)}`])
  const who = (): string => `${group()} c${random.below(12)}`
  const fields = (): string => `f ${jobs++} t ${random.below(5)} v ${'v'.repeat(random.pick([1, 1, 1, 300, 9000]))}`
  const mode = (): string => random.pick(['KEEPREF', 'DELREF', 'ACKED'])
  const add = (): string[] => some(30, () => `XADD s * ${fields()}`)
  const read = (): string[] => some(4, () => `XREADGROUP GROUP ${who()} COUNT ${random.between(1, 20)} STREAMS s >`)
  const changes = [
    add,
    add,
    add,
    read,
    read,
    () => some(5, () => `XADD s IDMP p${random.below(15)} ${random.below(9)} * ${fields()}`),
    () => some(9, () => `XACK s ${group()} ${id()}`),
    () => some(9, () => `XDELEX s ${mode()} IDS 1 ${id()}`),
    () => Array.from({ length: random.between(1, 9) }, (_, i) => `XDEL s ${fromEnd(i)}`),
    () => [`XTRIM s ${random.pick(['MAXLEN', 'MAXLEN ~'])} ${random.pick([0, 40, 120, 120, 160])} ${mode()}`],
    () => [`XCLAIM s ${who()} 0 ${id()} ${id()}`, `XNACK s ${group()} FAIL IDS 1 ${id()}`],
    () => [`XGROUP ${random.pick(['CREATECONSUMER', 'DELCONSUMER'])} s ${who()}`],
    () => [`XGROUP DESTROY s many${random.below(80)}`, `XGROUP CREATE s many${random.below(80)} ${id()}`],
    () => [random.chance(0.3) ? `XCFGSET s IDMP-DURATION ${random.between(1, 2)}` : `XGROUP SETID s h ${id()}`],
    () => (random.chance(0.3) ? [`XDEL s ${fromEnd(0)}`, `XSETID s ${fromEnd(1)} MAXDELETEDID 0-1`] : []),
  ]
  if (setup === 'policies') changes.push(() => some(40, () => `XSCHEDULE s IN ${random.pick([90, 1e9])} ${fields()}`))
  if (setup === 'jobs') changes.push(() => some(9, () => `XJOBDONE s g ${id()} 49 100`))
  return changes
}

for (const [setup, commands] of Object.entries(SETUPS)) {
  t.test(`a copy equals its source, whatever happens between the steps: ${setup}`, SLOW, async t => {
    const random = seeded()
    const f = await TimerFixture.start(t, { packedMaxBytes: 0, streamNodeMaxEntries: 3 })
    const other = f.connect()
    const change = (lines: string[]): Promise<unknown> => other.eval(UNDECLARED, 0, ...lines)
    const changes = changesOf(
      random,
      setup,
      () => (f.server.keyspace.database(0).peek('s')!.value as Stream).lastId.seqLo,
    )
    await f.run(['XGROUP CREATE s g 0 MKSTREAM', 'XGROUP CREATE s h 0', `XSETID s ${MS}`, ...commands].join(';'))
    for (let round = 0; round < sized(4, 40); round++) {
      await change(Array.from({ length: 12 }, () => random.pick(changes)()).flat())
      await f.run(`CONFIG SET stream-step-entries ${random.pick([8, 20, 60])}`)
      const busyness = random.pick([0.05, 0.3, 1])
      const reply = await inSteps(f, 'COPY s c REPLACE', async steps => {
        if (steps > sized(60, 1000)) return
        if (holdOf(f) !== Hold.All && random.chance(busyness)) await change(random.pick(changes)())
        if (random.chance(0.05)) f.pass(random.pick([1, 100]))
        if (!random.chance(0.03)) return
        await f.server.durability.checkpoint()
        f.server.keyspace.rows.cache.unloadParts(Infinity)
        f.server.keyspace.rows.cache.shed(Infinity, Infinity)
      })
      t.equal(reply, 1)
      t.same(await stateOf(f, 'c'), await stateOf(f, 's'), `SEED=${random.seed} round ${round}`)
    }
    await f.replay()
    freeAll(f)
    await f.close(true)
    const { store } = await checkDirectory(f.dir, QUIET)
    t.same([store.findings, store.waste], [[], []])
  })
}
