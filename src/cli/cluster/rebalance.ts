// `millrace cluster rebalance`: evens out the shards' slots, moves chosen ones, or cancels the moves in progress.

import { SLOT_COUNT } from 'millrace-shared/hash-slot'
import { UsageError } from '../../base/errors.js'
import { cancelled, isSpan, PLAN_KEY, planOf, slotsIn } from '../../cluster/reshard/plan.js'
import type { Move } from '../../cluster/reshard/plan.js'
import { balancingMoves, movesTo } from '../../cluster/reshard/planner.js'
import type { Topology } from '../../cluster/topology.js'
import type { Flags } from '../admin/tool-arguments.js'
import { subcommand } from './admin.js'
import type { ClusterAdmin } from './admin.js'
import { existingShard, findShard } from './shard-names.js'
import { countSlots, describeMove, makeMoves, startMoves, untilMade } from './slot-moves.js'

const SYNTAX = {
  summary: 'Moves slots online until all shards have equally many.',
  '--slots <list>': 'move only these, such as 0-99,512',
  '--to <shard>': 'their new shard, given by its id or one of its nodes',
  '--dry-run': 'only print the moves',
  '--force': 'DELETE the keys that a shard has hidden in the slots that it gets',
  '--no-wait': 'return as soon as the nodes have the plan',
  '--cancel': { help: 'stop the moves in progress', conflicts: ['slots', 'to', 'dryRun'] },
}

type Options = Flags<typeof SYNTAX>

export const rebalanceCommand = subcommand('rebalance', SYNTAX).action(async (admin, _, options) => {
  admin.output.out(`${await (options.cancel === true ? cancel : rebalance)(admin, options)}\n`)
})

async function rebalance(admin: ClusterAdmin, { slots, to, dryRun, wait, force }: Options): Promise<string> {
  if ((slots === undefined) !== (to === undefined)) throw new UsageError('--slots and --to go together')
  const chosen = slots === undefined ? [] : parseSlots(slots)
  const target = to === undefined ? undefined : await findShard(admin, to)
  const choose = (view: Topology): Move[] =>
    target === undefined ? balancingMoves(view) : movesTo(view, existingShard(view, target).id, chosen)
  const topology = await admin.topology()
  if (dryRun === true) {
    const moves = choose(topology)
    const lines = moves.map(move => describeMove(admin, topology, move))
    return [...lines, `Would move ${countSlots(moves)} slots`].join('\n')
  }
  const count = wait ? await makeMoves(admin, choose, force) : countSlots(await startMoves(admin, choose, force))
  return count === 0 ? 'No slots are left to move' : `${wait ? 'Moved' : 'Moving'} ${count} slots`
}

async function cancel(admin: ClusterAdmin, { wait }: Options): Promise<string> {
  if (planOf(await admin.topology()) === undefined) return 'No slots are being moved'
  await admin.update(topology => {
    const plan = planOf(topology)
    return plan && { write: { [PLAN_KEY]: cancelled(plan) } }
  })
  if (wait) await untilMade(admin, [])
  return 'Cancelled; slots that have moved stay with their new shards'
}

function parseSlots(list: string): number[] {
  const slots = new Set<number>()
  for (const item of list.split(',')) {
    const [, from, to = from] = /^(\d+)(?:-(\d+))?$/.exec(item) ?? []
    const span = [Number(from), Number(to)]
    if (!isSpan(span)) throw new UsageError(`--slots takes slots and ranges within 0-${SLOT_COUNT - 1}, not '${item}'`)
    for (const slot of slotsIn([span])) slots.add(slot)
  }
  return [...slots]
}
