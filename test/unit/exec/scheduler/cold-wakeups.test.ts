import t from 'tap'
import { keyCommands } from '../../../../src/commands/keys/key-commands.js'
import { streamCommands } from '../../../../src/commands/stream/commands.js'
import { ExecHarness } from '../../../support/exec-harness.js'
import { seeded, sized } from '../../../support/seeded.js'
import { SLOW } from '../../../support/slow.js'

const turn = (): Promise<void> => new Promise(resolve => setImmediate(resolve))
const KEYS = ['a', 'b', 'c']

t.test(
  'woken readers get the same replies from cold data, whatever follows and however fetches complete',
  SLOW,
  async t => {
    const rng = seeded()
    t.comment(`SEED=${rng.seed}`)
    let delayed = 0

    /** What each reader and the writer received. */
    async function play(waits: string[], writes: string[], isCold: boolean): Promise<string[]> {
      const harness = new ExecHarness([...keyCommands, ...streamCommands])
      const { runner, keyspace, deadlines } = harness.executor
      const fetches: (() => void)[] = []
      harness.rows.fetch = () => new Promise<void>(resolve => void fetches.push(resolve))
      const writer = harness.client()
      for (const key of KEYS) for (const group of 'gh') writer.ask('XGROUP', 'CREATE', key, group, 0, 'MKSTREAM')
      const readers = waits.map(() => harness.client())
      waits.forEach((wait, i) => readers[i].send(...wait.split(' ')))
      if (isCold) {
        harness.rows.flushAndEvict()
        keyspace.unloadAll()
      }
      for (const write of writes) writer.send(...write.split(' '))
      const settle = async (isBusy: () => boolean): Promise<void> => {
        while (isBusy()) {
          delayed += runner.wakeups.pending.size
          fetches.splice(rng.below(fetches.length + 1), 1)[0]?.()
          await turn()
        }
      }
      await settle(() => writer.session.halted)
      // Otherwise the timeouts meet pending wake-ups.
      if (rng.chance(0.5)) await settle(() => runner.wakeups.pending.size > 0)
      harness.clock.advance(60_001)
      deadlines.run()
      await settle(() => runner.wakeups.pending.size > 0)
      harness.endTick()
      harness.rows.flushAndEvict()
      keyspace.unloadAll()
      harness.close()
      if (harness.panics.length > 0) throw harness.panics[0]
      return [...[writer, ...readers].map(client => client.received()), `${keyspace.openKeys} pinned`]
    }

    for (let round = 0; round < Number(process.env.WAKEUP_ROUNDS ?? sized(75, 150)); round++) {
      const waits = Array.from({ length: 1 + rng.below(6) }, (_, i) => {
        const keys = [...new Set([rng.pick(KEYS), rng.pick(KEYS)])]
        const [read, id] = rng.chance(0.2) ? ['XREAD', ' $'] : [`XREADGROUP GROUP ${rng.pick(['g', 'h'])} c${i}`, ' >']
        return `${read} BLOCK 60000 STREAMS ${keys.join(' ')}${id.repeat(keys.length)}`
      })
      const writes = Array.from({ length: 1 + rng.below(6) }, (_, i) => {
        const key = rng.pick(KEYS)
        const add = (to: string): string => `XADD ${to} ${i + 1}-* f v`
        return rng.pick([
          [add(key)],
          [add(key)],
          ['MULTI', add(key), add(rng.pick(KEYS)), add(rng.pick(KEYS)), 'EXEC'],
          [rng.pick([`DEL ${key}`, `XPENDING ${key} g`, `XREADGROUP GROUP g rival STREAMS ${key} >`, 'SWAPDB 0 1'])],
        ])
      }).flat()
      const [cold, warm] = [await play(waits, writes, true), await play(waits, writes, false)]
      if (cold.join() !== warm.join()) return void t.same(cold, warm, [...waits, ...writes].join('; '))
    }
    t.ok(delayed > 0, 'some wake-ups were delayed')
  },
)
