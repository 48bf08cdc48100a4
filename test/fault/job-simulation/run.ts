// The command line of the library's simulation: npm run simulate:jobs -- [--seeds N] [--seed FIRST] [--trace]
// Runs consecutive seeds, each on an empty server, and prints counts of what happened as JSON.

import { seedCrypto } from '../simulation/seeded-crypto.js'
import { mkdtempSync, rmSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Seeded } from '../../support/seeded.js'
import { Instance } from '../simulation/instance.js'
import { scratchParent } from '../simulation/scratch.js'
import { Scenario } from './scenario.js'
import { time } from './virtual-time.js'

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '100' },
    seed: { type: 'string', default: '1' },
    trace: { type: 'boolean' },
  },
})
const [seeds, firstSeed] = [Number(values.seeds), Number(values.seed)]
if (!Number.isInteger(seeds) || !Number.isInteger(firstSeed)) throw new Error('--seeds and --seed take integers')
const counts: Record<string, number> = { seeds: 0 }

function note(event: string, detail: string | (() => string) = ''): void {
  counts[event] = (counts[event] ?? 0) + 1
  if (values.trace) console.log(time.nowMs.toFixed(1), event, typeof detail === 'string' ? detail : detail())
}

const root = mkdtempSync(join(scratchParent(), 'millrace-simulation-'))
let seed = firstSeed
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(130))
process.on('exit', code => {
  rmSync(root, { recursive: true, force: true })
  if (code === 1) writeSync(2, `Repeat with: npm run simulate:jobs -- --seed ${seed} --seeds 1 --trace\n`)
})

// ioredis prints the errors of its connections to sentinels.
console.error = (...words) => note('printed error', words.join(' '))
time.install()
for (; counts.seeds < seeds; seed++, counts.seeds++) {
  const dir = join(root, String(seed))
  // The multiplication spreads consecutive seeds, whose first numbers would be alike.
  const [random, ofClients] = [new Seeded(Math.imul(seed, 0x85ebca6b)), new Seeded(seed)]
  Math.random = () => ofClients.fraction()
  seedCrypto(seed)
  time.reset()
  const instance = await time.run('server', () => Instance.start({ dir, memoryBudget: 2 ** 32 }, time.clock))
  instance.server.timers.manual = false
  instance.device.isCached = () => true
  setInterval(() => instance.storage.step(1000), 250)
  await time.run('application', () => new Scenario(instance.server, random, note).run())
  instance.assertRunning()
  await time.run('server', () => instance.close())
  rmSync(dir, { recursive: true })
}
console.log(JSON.stringify(counts))
