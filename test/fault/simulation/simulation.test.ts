// Runs the crash simulation (SIMULATION_CRASHES, SEED), and shows that it covers all commands and detects faults.

import t from 'tap'
import { commandTable } from '../../../src/commands/all-commands.js'
import { Flag } from '../../../src/commands/table/spec.js'
import { SEED, Seeded, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { simulate, simulateEvents } from './simulate.js'
import { Workload } from './workload.js'

const CRASHES = Number(process.env.SIMULATION_CRASHES ?? 40)
t.setTimeout(600_000 + CRASHES * 1000)

t.test('the workload sends every command of the table, with a valid number of arguments', SLOW, async t => {
  const rows = new Map(commandTable().entries.map(row => [row.name, row]))
  const unsent = new Set([...rows.values()].filter(row => !row.children && (row.flags & Flag.Internal) === 0))
  const invalid = new Set<string>()
  const rng = new Seeded(1)
  for (let run = 0; run < 300 && unsent.size > 0; run++) {
    const workload = new Workload(rng, { nowMs: () => 1e12, port: () => 0 })
    for (let i = 0; i < 200; i++) {
      for (const command of [...workload.next(), ...workload.administrative()]) {
        const top = rows.get(command[0].toLowerCase())
        const row = top?.children && command.length > 1 ? rows.get(`${top.name}|${command[1].toLowerCase()}`) : top
        if (row?.takes(command.length) === true) unsent.delete(row)
        else invalid.add(command.slice(0, 2).join(' '))
      }
    }
  }
  t.same([...invalid], [])
  t.same(
    Array.from(unsent, row => row.name),
    [],
    'a new command needs a template in templates.ts',
  )
})

t.test('a server that crashes again and again stays equal to one that never does', SLOW, async t => {
  const phases = ['idle', 'encoding', 'encoded', 'committed']
  const overlaps = phases.flatMap(phase => [`request while ${phase}`, `crash while ${phase}`])
  const packing = ['cleaning while idle', 'cleaning while encoding', 'conversion']
  const steps = ['clock set forward', 'clock set back']
  const holes = ['holes while idle', 'holes while encoding', 'holes beside a reader', 'crash while returning space']
  const others = ['checkpoint failure', 'eviction', 'unloading', 'cold read']
  simulateEvents(t, [], CRASHES, [...holes, ...overlaps, ...packing, ...steps, ...others])
})

t.test('the same holds with everything unloaded after every command', SLOW, async t => {
  const crashes = String(Math.ceil(CRASHES / 4))
  const { status, stdout, stderr } = simulate(['--unload', '--crashes', crashes, '--seed', String(SEED)])
  if (!t.equal(status, 0, 'no difference and no finding', { stderr })) return
  const counts = JSON.parse(stdout) as Record<string, number>
  for (const event of ['unloading', 'everything unloaded', 'cold read']) t.ok(counts[event] > counts.crashes, event)
})

t.test('the same holds with a bound at which most streams have chunks', SLOW, async t => {
  simulateEvents(t, ['--prefix', '--bound', '1000'], sized(CRASHES / 2, CRASHES), [
    'chunks while idle',
    'chunks while encoding',
  ])
})

// Seeds are tried in turn, from the first that showed the fault. Both faults are in pages.
for (const { fix, seeds, row, finding } of [
  { fix: 'tree-id', seeds: [28, 180], row: '(Stream|Consumer(Group)?)', finding: /in use before it was given out/ },
  { fix: 'producer-release', seeds: [18, 85], row: 'Producer', finding: /has lost its idempotent IDs/ },
]) {
  const [verified, unverified] = seeds.map(seed => [
    '--crashes',
    '5000',
    '--bound',
    '0',
    '--steady-clock',
    '--seed',
    String(seed),
  ])
  const skip = process.env.LONG === undefined && 'runs in test:long'
  t.test(
    `with the ${fix} fix reverted, the verifying mode fails`,
    { ...SLOW, skip: fix !== 'producer-release' && skip },
    async t => {
      const { stderr } = simulate([...verified, '--always-verify'], fix)
      t.match(stderr, new RegExp(`${row} \\w+ changed after the checkpoint's snapshot point`))
    },
  )
  t.test(`with the ${fix} fix reverted, check fails without the verifying mode`, { ...SLOW, skip }, async t => {
    t.match(simulate([...unverified, '--no-verify'], fix).stderr, finding)
  })
}
