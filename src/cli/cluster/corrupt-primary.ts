// What to run when a shard's primary is corrupt and no node will replace it by itself. A replica that needs a full sync
// refuses the primary's corrupt copy, so it never rejoins the in-sync set, however intact its own data is.

import { UsageError } from '../../base/errors.js'
import type { NodeAccount } from '../../cluster/evidence/account.js'
import { covers } from '../../cluster/evidence/claim.js'
import { isPromotable } from '../../cluster/failover/preference.js'
import type { Topology } from '../../cluster/topology.js'
import type { ClusterAdmin } from './admin.js'

interface Member {
  readonly id: string
  readonly address: string
  readonly inSync: boolean
  /** Undefined if the node does not answer. */
  readonly corrupt?: boolean
  /** Undefined without a working link to the primary. */
  readonly lag?: number
}

/** Undefined if the primary is intact, or will hand over. */
export async function corruptPrimaryAdvice(
  admin: Pick<ClusterAdmin, 'account'>,
  topology: Pick<Topology, 'presence'>,
  [primary, ...replicas]: readonly Member[],
): Promise<string | undefined> {
  if (primary.corrupt !== true) return undefined
  const intact = replicas.filter(({ corrupt }) => corrupt === false)
  const following = intact.filter(({ inSync, lag }) => inSync || lag !== undefined)
  if (following.some(({ id }) => isPromotable(topology.presence.get(id) ?? {}))) return undefined
  if (following.length > 0) {
    return `The primary is corrupt, and its replicas are not promoted automatically: run ${failover(following[0])}.`
  }
  const repair = `delete the corrupt keys on ${primary.address} and run SCRUB there`
  const accountOf = ({ address }: Member): Promise<NodeAccount | undefined> =>
    admin.account(address).catch(error => (error instanceof UsageError ? undefined : Promise.reject(error)))
  const [own, ...others] = await Promise.all([primary, ...intact].map(accountOf))
  const copies = intact.flatMap((node, i) => {
    const account = others[i]
    if (own === undefined || account === undefined || !isCopyOf(own, account)) return []
    const isComplete = own.claim === undefined || covers(account.journal, own.claim)
    return [{ node, isComplete, sequence: account.journal.sequence }]
  })
  const [best] = copies.sort((a, b) => Number(b.isComplete) - Number(a.isComplete) || b.sequence - a.sequence)
  if (best === undefined) {
    return `The primary is corrupt, and no intact copy answers. Start a node that has one, or ${repair}.`
  }
  const problem = `The primary is corrupt, and ${best.node.address} has an intact copy but is not following it.`
  const force = failover(best.node, '--force ')
  if (best.isComplete) return `${problem} So far it has every acknowledged write: stop the writers, then run ${force}.`
  return (
    `${problem} Run ${force}, which LOSES the writes that it lacks. To keep those, save its version of the corrupt ` +
    `streams with 'millrace dump-stream', ${repair}, then load the streams.`
  )
}

function failover({ address }: Member, flags = ''): string {
  return `'millrace cluster failover ${flags}${address}'`
}

/** A new or wiped node has a history of its own. */
function isCopyOf(a: NodeAccount, b: NodeAccount): boolean {
  return a.journal.history[0].historyId === b.journal.history[0].historyId
}
