// The crash simulation's command line:
// npm run simulate -- [--crashes N] [--seed N] [--trace] [--no-verify] [--unload] [--bound BYTES] [--steady-clock]
//                     [--model | --fair | --prefix | --read-errors]
// Runs consecutive seeds, each on an empty directory, and prints counts of what happened as JSON.

import { seedCrypto } from './seeded-crypto.js'
import { mkdtempSync, rmSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { DeliveryModel } from './delivery-model.js'
import { EventLoop } from './event-loop.js'
import { FairModel } from './fair-model.js'
import { PrefixModel } from './prefix-model.js'
import { ReadErrorSimulation } from './read-errors.js'
import { scratchParent } from './scratch.js'
import { Simulation } from './simulation.js'
import { WallClock } from './wall-clock.js'
import type { Command } from './workload.js'

const CRASHES_PER_SEED = 10
const MODELS = [
  ['model', DeliveryModel],
  ['fair', FairModel],
  ['prefix', PrefixModel],
] as const

const { values } = parseArgs({
  options: {
    crashes: { type: 'string', default: '1000' },
    seed: { type: 'string', default: '1' },
    unload: { type: 'boolean' },
    model: { type: 'boolean' },
    fair: { type: 'boolean' },
    prefix: { type: 'boolean' },
    'read-errors': { type: 'boolean' },
    'steady-clock': { type: 'boolean' },
    bound: { type: 'string' },
    trace: { type: 'boolean' },
    'always-verify': { type: 'boolean' },
    'no-verify': { type: 'boolean' },
  },
})
const [crashes, firstSeed] = [Number(values.crashes), Number(values.seed)]
if (!Number.isInteger(crashes) || !Number.isInteger(firstSeed)) throw new Error('--crashes and --seed take integers')
const counts: Record<string, number> = { crashes: 0 }

function note(event: string, commands: readonly Command[] = []): void {
  counts[event] = (counts[event] ?? 0) + 1
  if (values.trace !== true) return
  const show = (word: string): string => (/^[!-~]{1,30}$/.test(word) ? word : JSON.stringify(word.slice(0, 70)))
  console.log(event, commands.map(command => command.map(show).join(' ')).join(' & '))
}

const root = mkdtempSync(join(scratchParent(), 'millrace-simulation-'))
let seed = firstSeed
process.on('SIGINT', () => process.exit(130))
process.on('SIGTERM', () => process.exit(143))
process.on('exit', code => {
  rmSync(root, { recursive: true, force: true })
  const mode =
    (values.unload === true ? ' --unload' : '') +
    (values.model === true ? ' --model' : '') +
    (values.fair === true ? ' --fair' : '') +
    (values.prefix === true ? ' --prefix' : '') +
    (values['read-errors'] === true ? ' --read-errors' : '') +
    (values['steady-clock'] === true ? ' --steady-clock' : '') +
    (values.bound === undefined ? '' : ` --bound ${values.bound}`)
  if (code === 1)
    writeSync(2, `Repeat with: npm run simulate -- --seed ${seed} --crashes ${CRASHES_PER_SEED} --trace${mode}\n`)
})

const loop = new EventLoop()
loop.install()
WallClock.install(loop)
for (; counts.crashes < crashes; seed++) {
  const dir = join(root, String(seed))
  loop.reset()
  seedCrypto(seed)
  await new (values['read-errors'] === true ? ReadErrorSimulation : Simulation)({
    seed,
    crashes: CRASHES_PER_SEED,
    dir,
    loop,
    verifyShare: values['no-verify'] === true ? 0 : values['always-verify'] === true ? 1 : 0.75,
    unload: values.unload === true,
    stepsClock: values['steady-clock'] !== true,
    model: MODELS.find(([name]) => values[name] === true)?.[1],
    bound: values.bound === undefined ? undefined : Number(values.bound),
    note,
  }).run()
  rmSync(dir, { recursive: true })
  counts.crashes += CRASHES_PER_SEED
  if (counts.crashes % 1000 === 0) console.error(`${counts.crashes} crashes`)
}
console.log(JSON.stringify(counts))
