// `millrace cluster recover`: writes etcd's records again from what the nodes know, after showing its plan.

import { randomUUID } from 'node:crypto'
import { UsageError } from '../../base/errors.js'
import { printable } from '../../base/printable.js'
import type { NodeRecord } from '../../cluster/records.js'
import { PLAN_KEY } from '../../cluster/reshard/plan.js'
import type { Plan } from '../../cluster/reshard/plan.js'
import type { Topology } from '../../cluster/topology.js'
import { subcommand, UNREGISTERED } from './admin.js'
import type { ClusterAdmin } from './admin.js'
import { formatPlan, planRecovery } from './recovery-plan.js'
import type { RecoveryPlan } from './recovery-plan.js'
import type { Copy } from './recovery-shards.js'
import { untilMade } from './slot-moves.js'
import { formatStatus, readStatus } from './status.js'

/** etcd allows 128 in a transaction. */
const WRITES_AT_ONCE = 120

export const recoverCommand = subcommand('recover', {
  summary: "Rebuilds etcd's records from the nodes or from restored backups.",
  '[host:port...]': 'running nodes; those that etcd or another node lists in a shard are found without this',
  '--yes': 'carry out the plan; without it, the plan is only shown',
  '--force': 'with --yes: also if the plan says that it MAY LOSE WRITES',
}).action(async (admin, addresses, { yes, force }) => {
  const copies = await readCopies(admin, addresses)
  const topology = await admin.store.refresh()
  const plan = planRecovery(topology, copies)
  admin.output.out(formatPlan(plan))
  if (plan.writes.length === 0) {
    admin.output.out("etcd's records agree with the nodes; there is nothing to recover.\n")
  } else if (yes !== true) {
    admin.output.out(`Nothing was changed. To carry this out, add --yes${plan.risks.length > 0 ? ' --force' : ''}\n`)
  } else if (plan.risks.length > 0 && force !== true) {
    throw new UsageError('nothing was changed. Resolve what MAY LOSE WRITES, or add --force to accept the loss')
  } else {
    await carryOut(admin, topology, plan)
    admin.output.out(formatStatus(await readStatus(admin)))
  }
})

/** Resolves once the shards serve. @param basis the records that the plan was made from */
export async function carryOut(admin: ClusterAdmin, basis: Topology, plan: RecoveryPlan): Promise<void> {
  await commit(admin, basis, plan)
  await finish(admin, plan).catch((error: Error) => {
    throw new UsageError(`${error.message}. The records are written; see: millrace cluster status`)
  })
}

/** The named nodes must answer. Of the others, a spare is used only if it is named. */
async function readCopies(admin: ClusterAdmin, named: readonly string[]): Promise<Copy[]> {
  const copies = new Map<string, Copy>()
  const add = async (address: string): Promise<void> => {
    const account = await admin.account(address)
    if (account.clusterName !== admin.flags.name) {
      throw new UsageError(`${address} has the cluster-name '${printable(account.clusterName)}'; see --name`)
    }
    if (!(await admin.store.refresh()).nodes.has(account.node.id)) throw new UsageError(`${address} ${UNREGISTERED}`)
    if (!copies.has(account.node.id)) copies.set(account.node.id, { ...account, address })
  }
  // A node gives its account once it has loaded its data and registered.
  for (const address of named) await admin.answered(address, add)
  const namedCount = copies.size
  const topology = await admin.store.refresh()
  const isWanted = ({ id }: NodeRecord): boolean =>
    topology.shardOfNode(id) !== undefined || topology.presence.get(id)?.conflict !== undefined
  const asked = new Set<string>()
  for (let known = [...topology.nodes.values()].filter(isWanted); ; known = []) {
    const peers = [...copies.values()].flatMap(({ evidence }) => evidence?.nodes ?? [])
    const unread = [...known, ...peers].filter(({ id }) => !copies.has(id))
    const addresses = new Set(unread.map(node => admin.addressOf(node)).filter(address => !asked.has(address)))
    if (addresses.size === 0) break
    for (const address of addresses) asked.add(address)
    const skip = (error: Error): void => admin.output.err(`No answer: ${printable(error.message)}\n`)
    await Promise.all(Array.from(addresses, address => admin.answered(address, add).catch(skip)))
  }
  if (copies.size === 0)
    throw new UsageError('no node answered; give the addresses of running nodes, and their password')
  // A shard may still be serving, so every journal is read after all the claims that it is compared with.
  const again = async (copy: Copy): Promise<Copy> => ({ ...copy, journal: (await admin.account(copy.address)).journal })
  return Promise.all(inStableOrder([...copies.values()], namedCount).map(again))
}

/**
 * The order breaks ties, so it must not depend on which node answered first: `--yes` is to carry out the plan that was
 * shown. The named nodes come first and keep their order, in which the empty ones are dealt to the shards.
 */
export function inStableOrder(copies: readonly Copy[], namedCount: number): Copy[] {
  const found = copies.slice(namedCount).sort((a, b) => (a.address < b.address ? -1 : 1))
  return [...copies.slice(0, namedCount), ...found]
}

async function commit(admin: ClusterAdmin, basis: Topology, { writes }: RecoveryPlan): Promise<void> {
  for (let from = 0, to = writes.length % WRITES_AT_ONCE; from < writes.length; from = to, to += WRITES_AT_ONCE) {
    if (await admin.store.commit(basis, { write: Object.fromEntries(writes.slice(from, to)) })) continue
    throw new UsageError('the cluster changed meanwhile; run the command again')
  }
}

async function finish(admin: ClusterAdmin, { shards, cleanups }: RecoveryPlan): Promise<void> {
  await admin.until(async topology => {
    for (const { record, copies } of shards) {
      const primary = topology.shards.get(record.id)?.primary
      for (const { address, node, evidence } of copies) {
        // An empty node may come from another cluster.
        if (evidence !== undefined && evidence.shard.id !== record.id) await admin.forgetEvidence(address)
        const info = await admin.fields(address, ['CLUSTER', 'INFO'])
        const hasRead = Number(info.cluster_my_epoch) >= record.epoch && info.cluster_conflict === '0'
        if (hasRead && (node.id !== primary || info.cluster_writable === '1')) continue
        return `${address} does not serve yet${info.cluster_last_error ? ` (${info.cluster_last_error})` : ''}`
      }
    }
    return undefined
  })
  for (const move of cleanups) {
    const plan: Plan = { id: randomUUID(), phase: 'clean', moves: [move], movedSlots: 0 }
    await admin.store.update(topology => (topology.get(PLAN_KEY) ? undefined : { write: { [PLAN_KEY]: plan } }))
    await untilMade(admin, [])
  }
}
