// `cluster add`, `rebalance` and `remove`, with faults at chosen points of a move.

import t from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import { planOf } from '../../../src/cluster/reshard/plan.js'
import { SLOW } from '../../support/slow.js'
import { NodeClient } from '../client.js'
import { needsEtcd, startCluster, until } from '../harness.js'
import type { ClusterNode } from '../harness.js'

const KEY = 'jobs'
const SLOT = String(hashSlot(KEY))
const LIBRARY =
  "#!lua name=lib\nredis.register_function('length', function(keys) return redis.call('XLEN', keys[1]) end)"
const SLOT_MAP = Buffer.from('/millrace/default/slots').toString('base64')

t.test('resharding', { ...SLOW, ...needsEtcd }, async t => {
  const c = await startCluster(t, { spares: 2, proxied: true, args: ['--cluster-node-timeout', '60000'], light: true })
  const [[first], [second, third]] = [c.nodes, c.spares]
  const cli = async (name: string, ...args: string[]): Promise<string> => {
    const { status, out, err } = await c.cli(name, '--timeout', '600', ...args)
    if (status !== 0) throw new Error(err)
    return out
  }
  const move = (to: ClusterNode, ...args: string[]) => cli('rebalance', '--slots', SLOT, '--to', to.address, ...args)
  const isEmpty = (node: ClusterNode) => until('no key is left', async () => (await node.info()).db0 === undefined)
  const ids: string[] = []
  const add = async () => ids.push(await c.call<string>(KEY, 'XADD', KEY, '*', 'f', 'v'))
  const stored = async () => (await c.call<string[][]>(KEY, 'XRANGE', KEY, '-', '+')).map(([id]) => id)

  /** Starts a move, and resolves with the result of `fault`, which runs as `from` sends `marker`. */
  async function moveUntil<T>(from: ClusterNode, to: ClusterNode, marker: string, fault: () => T): Promise<T> {
    const reached = new Promise<T>(resolve => {
      c.network.onBytes = (port, _, bytes) => {
        if (port !== from.port || !bytes.includes(marker)) return
        c.network.onBytes = () => undefined
        resolve(fault())
      }
    })
    await move(to, '--no-wait')
    return reached
  }

  await t.test('bad requests change nothing', async t => {
    for (const [line, error] of [
      [`add ${first.address}`, /already belongs to a shard/],
      [`add --replicas 1 ${second.address}`, /multiple of 2/],
      [`add --shard nope ${second.address}`, /no shard 'nope'/],
      [`remove ${first.address}`, /last shard/],
      ['remove', /either nodes or a --shard/],
      ['rebalance --slots 1', /go together/],
      [`rebalance --slots 5-16384 --to ${first.address}`, /within 0-16383/],
      [`rebalance --slots 5 --to ${second.address}`, /in no shard/],
    ] as const) {
      const [name, ...args] = line.split(' ')
      await t.rejects(cli(name, ...args), error)
    }
    t.match(await cli('rebalance'), /No slots/)
  })

  await t.test('a new shard gets slots and functions under writes, and blocked readers follow', async t => {
    await first.call('FUNCTION', 'LOAD', LIBRARY)
    await add()
    await cli('add', second.address)
    await cli('add', '--shard', second.address, third.address)
    const library = (name: string, fn: string) => `#!lua name=${name}\nredis.register_function('${fn}', function() end)`
    await until('the shard takes writes', () => second.call('FUNCTION', 'LOAD', 'REPLACE', library('stale', 'LENGTH')))
    await until('it has both', () => second.call('FUNCTION', 'LOAD', 'REPLACE', library('unrelated', 'other')))
    t.match(await cli('rebalance', '--dry-run'), /Would move 8192 slots/)
    const blocked = new NodeClient(first.port).call('XREAD', 'BLOCK', 0, 'STREAMS', `{${KEY}}idle`, '$').catch(String)
    await until('the reader waits', async () => (await first.info()).blocked_clients === '1')
    let done = false
    const moving = move(second).finally(() => (done = true))
    while (!done) await add()
    t.match(await moving, /Moved 1 slots/)
    t.match(await blocked, `MOVED ${SLOT} ${second.address}`)
    t.same(await stored(), ids)
    t.equal(await c.call(KEY, 'FCALL', 'length', 1, KEY), ids.length)
    for (const node of [second, third]) {
      const names = (await node.call<string[][]>('FUNCTION', 'LIST')).map(([, name]) => name)
      t.same(names.sort(), ['lib'], "it has exactly the source's libraries")
    }
    t.ok(await isEmpty(first))
  })

  await t.test('a stalled move leaves the source serving, shows in the status and can be cancelled', async t => {
    const heal = await moveUntil(second, first, 'XIMPORT', () => c.network.block([first], [second]))
    await until('the copy has arrived', async () => (await first.info()).db0)
    await add()
    t.match((await c.cli('status')).out, /Resharding: 0 of 1 slots moved; .* 1 of 1 keys/)
    await t.rejects(move(first, '--no-wait'), /slots are being moved/)
    await cli('rebalance', '--cancel')
    heal()
    t.ok(await isEmpty(first))
    t.equal(await c.primaryOf(KEY), second)
  })

  await t.test('a move survives a failover of the source and a crash of the target', async t => {
    await moveUntil(second, first, 'XIMPORT', () => first.kill())
    await cli('failover', third.address)
    await add()
    await first.start()
    await move(first)
    t.same(await stored(), ids)
    t.ok((await isEmpty(second)) && (await isEmpty(third)))
  })

  await t.test('a source that does not learn the outcome of the switch serves nothing', async t => {
    await c.healthy()
    const heal = await moveUntil(first, third, SLOT_MAP, () => c.network.block(c.etcd.members, [first]))
    const held = new NodeClient(first.port).call('XADD', KEY, '*', 'f', 'v').catch(String)
    await until('the switch has committed', async () => (await c.primaryOf(KEY)) === third)
    await add()
    heal()
    t.match(await held, /MOVED/)
    await move(third)
    await cli('failover', second.address)
    t.same(await stored(), ids, "the target's replica has it all")
  })

  await t.test('a replica is removed, and a source that crashes at the switch cleans up later', async t => {
    await t.rejects(cli('remove', second.address), /is a primary/)
    await until('the primary is online', () => cli('remove', third.address))
    await moveUntil(second, first, SLOT_MAP, () => second.kill())
    await second.start()
    await until('the plan is done', async () => planOf(await c.topology()) === undefined)
    t.equal(await c.primaryOf(KEY), first)
    t.ok(await isEmpty(second))
  })

  await t.test('shards are balanced, and one is drained and removed', async t => {
    const shards = [...(await c.topology()).shards.values()]
    const [source, target] = [first, second].map(node => shards.find(one => c.nodesOf(one)[0] === node)!.id)
    // Reassigns empty slots directly, which saves a dozen moves.
    const leaveFirst = (from: number, to: number) => {
      const ranges = [
        { from: 0, to: from - 1, shard: target },
        { from, to, shard: source },
        { from: to + 1, to: 16383, shard: target },
      ]
      return until('etcd answers', () => c.store.update(() => ({ write: { slots: { ranges } } })))
    }
    await leaveFirst(5001, 14_292)
    t.match(await cli('rebalance'), /Moved 1100 slots/)
    await leaveFirst(Number(SLOT), Number(SLOT))
    t.match(await cli('remove', first.address), /Removed shard/)
    const after = await c.topology()
    t.same([after.shards.size, after.ranges], [1, [{ from: 0, to: 16383, shard: target }]])
    t.same(await stored(), ids)
    t.ok(await isEmpty(first))
  })
})
