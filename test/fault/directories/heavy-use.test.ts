// Every directory that Millrace makes is emptied, filled again, checkpointed and killed, and must keep matching a model
// (DIRECTORY_ROUNDS, SEED).

import t from 'tap'
import { checkTool } from '../../../src/cli/admin/check.js'
import { needsEtcd } from '../../cluster/harness.js'
import type { ClusterNode } from '../../cluster/harness.js'
import { runTool } from '../../server/cli/admin/tool-run.js'
import { SEED, Seeded, sized } from '../../support/seeded.js'
import '../../support/slow-setup.js'
import { until } from '../../support/until.js'
import { Model, TAG } from './model.js'
import { ORIGINS } from './origins.js'
import type { Round } from './origins.js'

const ROUNDS = Number(process.env.DIRECTORY_ROUNDS ?? 1)
const MIB = 1 << 20
const BYTES_MIN = MIB / 16
const BYTES_MAX = (process.env.LONG ? 64 : sized(0.5, 4)) * MIB
const OPERATIONS = ['trim', 'delete', 'flush', 'grow', 'save', 'kill'] as const
type Operation = (typeof OPERATIONS)[number]
/** A short run has only the origins that end by building or copying a store. */
const LEFT_OUT = sized(['a point-in-time recovery', 'a slot move', 'an upgrade'], [])

t.setTimeout(600_000 * ROUNDS)

/** A cluster node refuses writes for a moment after its start. */
function writable(node: ClusterNode): Promise<unknown> {
  return until('the server takes writes', async () => (await node.call('DEL', TAG)) === 0)
}

async function perform({ t, rng, model, bytes }: Round, node: ClusterNode, operation: Operation): Promise<unknown> {
  if (operation === 'grow') return model.grow(node, bytes * (0.2 + rng.fraction()))
  if (operation === 'save') return node.call('SAVE')
  if (operation !== 'kill') return model[operation](node)
  if (rng.chance(0.5)) await node.call('BGSAVE', 'SCHEDULE')
  await node.kill()
  await node.start()
  await writable(node)
  return t.same(await model.differences(node), [], 'after a kill')
}

async function useHard(round: Round, node: ClusterNode, first: Operation): Promise<void> {
  const { t, rng, model } = round
  await writable(node)
  t.same(await model.differences(node), [], 'at first')
  const deletion = (): Operation => rng.pick(['trim', 'delete'] as const)
  const operations = [first, 'save', deletion(), 'save', 'grow', 'save', deletion(), 'grow', 'kill', 'save'] as const
  t.comment(`${round.bytes} bytes: ${operations.join(', ')}`)
  for (const operation of operations) {
    await perform(round, node, operation).catch((error: Error) => {
      throw new Error(`${operation} failed: ${error.message}\n${node.log}`)
    })
  }
  await node.kill()
  t.has(await runTool(checkTool, node.dir), { status: 0 })
}

/** A large trim frees many pages at once, which is hardest for a copy that has no free page. */
function sizeFor(rng: Seeded, first: Operation): number {
  if (first === 'trim') return rng.between(8 * MIB, 12 * MIB)
  return Math.round(BYTES_MIN * (BYTES_MAX / BYTES_MIN) ** rng.fraction())
}

// In six rounds, each origin meets each first operation.
for (let number = 0; number < ROUNDS; number++) {
  for (const [i, [name, make]] of Object.entries(ORIGINS).entries()) {
    if (LEFT_OUT.includes(name)) continue
    const options = name === 'a slot move' ? needsEtcd : {}
    t.test(`the result of ${name} withstands heavy use (${number + 1})`, options, async t => {
      const rng = new Seeded(Math.imul(SEED + 1000 * number + i, 0x85ebca6b))
      const first = OPERATIONS[(i + number) % OPERATIONS.length]
      const round = { t, rng, model: new Model(rng), bytes: sizeFor(rng, first) }
      await useHard(round, await make(round), first)
    })
  }
}
