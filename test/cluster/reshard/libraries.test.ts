// Function libraries on a shard that gets its first slots, or gets slots again.

import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { NodeClient } from '../client.js'
import { needsEtcd, startCluster, until } from '../harness.js'
import type { ClusterNode } from '../harness.js'
import { LONG, move, must, PATIENT } from '../recovery/support.js'

const library = (name: string, fn: string, value = 1): string =>
  `#!lua name=${name}\nredis.register_function('${fn}', function() return ${value} end)`

t.test('function libraries', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const cluster = await startCluster(t, { spares: 1, proxied: true, args: PATIENT, light: true })
  const [[source], [target]] = [cluster.nodes, cluster.spares]
  await must(cluster, 'add', target.address)
  const load = (node: ClusterNode, code: string) => node.call('FUNCTION', 'LOAD', 'REPLACE', code)
  const codesOn = async (node: ClusterNode) =>
    (await node.call<string[][]>('FUNCTION', 'LIST', 'WITHCODE')).map(fields => fields.at(-1)).sort()
  const visit = async (): Promise<unknown[]> => {
    await move(cluster, 'k', target)
    const codes = await codesOn(target)
    await move(cluster, 'k', source)
    return codes
  }

  await t.test('that were deleted, replaced or flushed stay so when an emptied shard gets slots', async t => {
    const first = [library('deleted', 'a'), library('kept', 'b'), library('replaced', 'c')]
    for (const code of first) await load(source, code)
    t.same(await visit(), first)
    const second = [library('kept', 'b'), library('replaced', 'd', 2)]
    await source.call('FUNCTION', 'DELETE', 'deleted')
    await load(source, second[1])
    t.same(await visit(), second)
    await source.call('FUNCTION', 'FLUSH')
    t.same(await visit(), [])
    await target.kill()
    await target.start()
    await cluster.healthy()
    t.same(await codesOn(target), [], 'the deletion is journaled')
  })

  await t.test('that are deleted between two tries of a handover do not arrive', async t => {
    await load(source, library('deleted', 'a'))
    await load(source, library('kept', 'b'))
    const stalled = new Promise<() => void>(resolve => {
      cluster.network.onBytes = (from, _, bytes) => {
        if (from !== source.port || !bytes.includes('name=deleted')) return
        cluster.network.onBytes = () => undefined
        resolve(cluster.network.block([target], [source]))
      }
    })
    const moving = move(cluster, 'k', target)
    const heal = await stalled
    await until('the libraries have arrived', async () => (await codesOn(target)).length === 2)
    // This waits until the source gives up holding the slot.
    const client = new NodeClient(source.port)
    await client.call('FUNCTION', 'DELETE', 'deleted')
    client.close()
    heal()
    await moving
    t.same(await codesOn(target), [library('kept', 'b')])
  })

  await t.test('of a shard that has slots are left alone', async t => {
    await load(target, library('own', 'z'))
    await move(cluster, 'other', target)
    t.same(await codesOn(target), [library('kept', 'b'), library('own', 'z')])
  })
})
