// The faults of a three-member etcd that lose none of its data.

import type { Seeded } from '../../support/seeded.js'
import { until } from '../harness.js'
import type { EtcdMember, TestCluster } from '../harness.js'
import type { Network, Parties } from '../network.js'

/** Resolves with the function that ends it. */
type EtcdFault = (cluster: TestCluster, random: Seeded) => Promise<() => unknown>

const REQUEST_TIMEOUT_MS = 5000

/** One request to a member's JSON gateway. */
export async function askEtcd<T = object>({ port }: EtcdMember, path: string, body = {}) {
  const request = { method: 'POST', body: JSON.stringify(body), signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) }
  const response = await fetch(`http://127.0.0.1:${port}/v3/${path}`, request)
  if (!response.ok) throw new Error(await response.text())
  return (await response.json()) as T & { header: { member_id: string; revision: string } }
}

export function etcdLeader({ etcd }: TestCluster): Promise<EtcdMember> {
  return until('etcd has a leader', async () => {
    for (const member of etcd.members) {
      const { header, leader } = await askEtcd<{ leader: string }>(member, 'maintenance/status')
      if (leader === header.member_id) return member
    }
    return undefined
  })
}

function stop(action: 'kill' | 'pause', count: number): EtcdFault {
  return async ({ etcd: { members } }, random) => {
    const victims = [...members, ...members].slice(random.below(members.length)).slice(0, count)
    await Promise.all(victims.map(member => member[action]()))
    return () => Promise.all(victims.flatMap(member => [member.resume(), member.start()]))
  }
}

/** The nodes still reach every member. */
function cut(links: (network: Network, leader: Parties, followers: Parties) => (() => void)[]): EtcdFault {
  return async cluster => {
    const leader = await etcdLeader(cluster)
    const followers = cluster.etcd.members.filter(member => member !== leader).map(({ peer }) => peer)
    const heals = links(cluster.network, [leader.peer], followers)
    return () => heals.forEach(heal => heal())
  }
}

export const ETCD_FAULTS: Record<string, EtcdFault> = {
  'kill-one': stop('kill', 1),
  'pause-one': stop('pause', 1),
  'kill-two': stop('kill', 2),
  'pause-all': stop('pause', 3),
  'cut-leader': cut((network, leader, followers) => [network.partition(leader, followers)]),
  'cut-leader-outbound': cut((network, leader, followers) => [network.block(leader, followers)]),
  'cut-leader-inbound': cut((network, leader, followers) => [network.block(followers, leader)]),
  'cut-leader-from-one': cut((network, leader, [one]) => [network.partition(leader, [one])]),
  'cut-all': cut((network, leader, [a, b]) => [network.partition(leader, [a, b]), network.partition([a], [b])]),
}
