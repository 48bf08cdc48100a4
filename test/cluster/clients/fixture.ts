// Two shards with one replica each inside the test's process, where tests can hold slots. No node ever times out.

import { hashSlot, SLOT_COUNT } from 'millrace-shared/hash-slot'
import { shardKey, SLOTS_KEY } from '../../../src/cluster/records.js'
import { newShard } from '../../../src/cluster/shard-changes.js'
import { ClusterStore } from '../../../src/cluster/store.js'
import { startInProcess } from '../../support/in-process.js'
import type { InProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'
import type { Teardown } from '../../support/temp-dir.js'
import { startEtcd, until } from '../harness.js'

/** Node i joins shard i % 2. The first shard has the tags {b} and {c}, the second {a} and {d}. */
export async function createTwoShards(store: ClusterStore, nodes: readonly { port: number }[]): Promise<void> {
  await until('all nodes have registered', async () => (await store.refresh()).nodes.size === nodes.length)
  const records = nodes.map(node => [...store.topology.nodes.values()].find(({ port }) => port === node.port)!)
  const shards = [0, 1].map(i => newShard(records[i], records.slice(i + 2, i + 3)))
  const half = SLOT_COUNT / 2
  const ranges = shards.map(({ id }, i) => ({ from: i * half, to: (i + 1) * half - 1, shard: id }))
  const write = { ...Object.fromEntries(shards.map(shard => [shardKey(shard.id), shard])), [SLOTS_KEY]: { ranges } }
  await until('etcd takes the shards', () => store.update(now => (now.shards.size === 0 ? { write } : undefined)))
}

export async function startShards(t: Teardown) {
  const { urls } = await startEtcd(t)
  const store = new ClusterStore({ urls })
  t.teardown(() => store.close())
  const addNode = () =>
    startInProcess(t, tempDir(t), {
      clusterEnabled: true,
      clusterEtcd: urls,
      clusterNodeTimeout: 120_000,
      shutdownTimeout: 0,
    })
  const nodes: InProcess[] = []
  for (let i = 0; i < 4; i++) nodes.push(await addNode())
  await createTwoShards(store, nodes)
  const isSettled = ({ server }: InProcess) =>
    server.cluster!.shards().filter(({ replicas }) => replicas[0]?.health === 'online').length === 2
  await until('all nodes see the replicas', () => nodes.every(isSettled))
  const [first, second] = store.topology.ranges

  /** Moves the border between the shards, without any data. */
  async function setOwnerOfC(owner: 0 | 1): Promise<void> {
    const border = owner === 0 ? SLOT_COUNT / 2 : hashSlot('c')
    const ranges = [
      { ...first, to: border - 1 },
      { ...second, from: border },
    ]
    await until('etcd takes the change', () => store.update(() => ({ write: { [SLOTS_KEY]: { ranges } } })))
    await until('all nodes see it', () =>
      nodes.every(({ server }, i) => server.cluster!.router.owns(hashSlot('c')) === (i % 2 === owner)),
    )
  }
  return { nodes, addNode, setOwnerOfC }
}
