// MAXTOTALBYTES in a cluster: each shard keeps to its share, also while slots move.

import t from 'tap'
import { hashSlot, SLOT_COUNT } from 'millrace-shared/hash-slot'
import { SLOW } from '../../support/slow.js'
import { needsEtcd, startCluster, until } from '../harness.js'
import type { ClusterNode } from '../harness.js'
import { LONG, must, PATIENT } from '../recovery/support.js'
import { fields, HIGH, LOW } from './support.js'

const ENTRY_BYTES = 100
const VALUE = 'x'.repeat(ENTRY_BYTES - 44)

t.test('shares follow the slots', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const cluster = await startCluster(t, { spares: 1, args: PATIENT, light: true })
  const [[first], [second]] = [cluster.nodes, cluster.spares]
  const [low, high] = [`t:${LOW}`, `t:${HIGH}`]
  let idMs = 1_700_000_000_000
  const add = (key: string, count: number) =>
    Promise.all(Array.from({ length: count }, () => cluster.call(key, 'XADD', key, `${idMs++}-0`, 'n', VALUE)))
  const has = (node: ClusterNode, entries: number) =>
    until(`a shard has ${entries} entries`, async () => {
      return (await fields(node, 'XPREFIXGET', 't:'))['total-bytes'] === entries * ENTRY_BYTES
    })
  const moveLow = (to: ClusterNode) =>
    must(cluster, 'rebalance', '--slots', `0-${SLOT_COUNT / 4 - 1}`, '--to', to.address)
  t.ok(hashSlot(low) < SLOT_COUNT / 4)

  await first.call('XPREFIXSET', 't:', 'MAXTOTALBYTES', 400 * ENTRY_BYTES)
  await add(high, 350)
  await add(low, 100)
  await has(first, 400)
  await must(cluster, 'add', second.address)
  await moveLow(second)
  await has(second, 100)
  await has(first, 300)

  await add(low, 20)
  await has(second, 100)
  // The entries that arrive are newer than all of the target's, and its share grows only when they are complete.
  await moveLow(first)
  await has(second, 0)
  await has(first, 400)
  t.same([await first.call('XLEN', high), await first.call('XLEN', low)], [300, 100])
})
