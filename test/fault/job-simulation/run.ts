// The command line of the library's simulation:
// npm run simulate:jobs -- [--queue] [--seeds N] [--seed FIRST] [--script NAME|all] [--trace]
// Runs consecutive seeds, each on an empty server, and prints counts of what happened as JSON.

import { seedCrypto } from '../simulation/seeded-crypto.js'
import { mkdtempSync, rmSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Seeded } from '../../support/seeded.js'
import { scratchParent } from '../simulation/scratch.js'
import { Machine } from './machine.js'
import { randomScript } from './queue/random-script.js'
import { QUEUE_SCRIPTS } from './queue/scripts.js'
import { World } from './queue/world.js'
import { Scenario } from './scenario.js'
import { WORKER_SCRIPTS } from './scripts.js'
import { time } from './virtual-time.js'

const { values } = parseArgs({
  options: {
    queue: { type: 'boolean' },
    seeds: { type: 'string' },
    seed: { type: 'string', default: '1' },
    script: { type: 'string' },
    trace: { type: 'boolean' },
  },
})
const [seeds, firstSeed] = [Number(values.seeds ?? (values.script ? 1 : 100)), Number(values.seed)]
if (!Number.isInteger(seeds) || !Number.isInteger(firstSeed)) throw new Error('--seeds and --seed take integers')
const scripts = values.queue ? QUEUE_SCRIPTS : WORKER_SCRIPTS
const { script = '' } = values
if (!['', 'all', ...Object.keys(scripts)].includes(script))
  throw new Error(`--script takes all, or one of: ${Object.keys(scripts).join(', ')}`)
const counts: Record<string, number> = { seeds: 0 }

function note(event: string, detail: string | (() => string) = ''): void {
  counts[event] = (counts[event] ?? 0) + 1
  if (values.trace) console.log(time.nowMs.toFixed(1), event, typeof detail === 'string' ? detail : detail())
}

const root = mkdtempSync(join(scratchParent(), 'millrace-simulation-'))
let running = ''
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(130))
process.on('exit', code => {
  rmSync(root, { recursive: true, force: true })
  if (code === 1) writeSync(2, `Repeat with: npm run simulate:jobs -- ${running} --trace\n`)
})

/** @param name that of a script, or empty to leave everything to the seed */
async function simulate(seed: number, name: string): Promise<void> {
  running = `${values.queue ? '--queue ' : ''}--seed ${seed} ${name ? `--script '${name}'` : '--seeds 1'}`
  // The multiplication spreads consecutive seeds, whose first numbers would be alike.
  const [random, ofClients] = [new Seeded(Math.imul(seed, 0x85ebca6b)), new Seeded(seed)]
  const [machine, before] = [new Machine(join(root, String(seed))), { ...counts }]
  Math.random = () => ofClients.fraction()
  seedCrypto(seed)
  time.reset()
  await time.run('server', () => machine.start())
  await time.run('application', () =>
    values.queue
      ? new World(machine, random, note, QUEUE_SCRIPTS[name] ?? randomScript(random)).run()
      : new Scenario(machine.server, random, note, WORKER_SCRIPTS[name]).run(),
  )
  await time.run('server', () => machine.stop())
  rmSync(machine.dir, { recursive: true })
  const missed = scripts[name]?.reaches.find(event => counts[event] === before[event])
  if (missed !== undefined) throw new Error(`the script has not reached the event '${missed}'`)
}

// ioredis prints the errors of its connections to sentinels.
console.error = (...words) => note('printed error', words.join(' '))
time.install()
for (; counts.seeds < seeds; counts.seeds++) {
  for (const name of script === 'all' ? Object.keys(scripts) : [script]) await simulate(firstSeed + counts.seeds, name)
}
console.log(JSON.stringify(counts))
