// A primary removes nothing by prefix definitions that it has not checked against etcd. Its timers run only when a
// case lets time pass.

import t from 'tap'
import type { Test } from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { hashSlot } from 'millrace-shared/hash-slot'
import { Applier } from '../../../src/replication/applier.js'
import { PrimaryLink } from '../../../src/replication/primary-link.js'
import type { MillraceServer } from '../../../src/server/server.js'
import type { StreamValue } from '../../../src/types/stream/stream-api.js'
import { startInProcess } from '../../support/in-process.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { NodeClient } from '../client.js'
import { needsEtcd, runCli, startEtcd, until } from '../harness.js'
import { reservePort } from '../../support/ports.js'
import { HIGH } from './support.js'

const REMOVING = [
  'age: MAXAGE 5000 DROP ANY',
  'len: MAXLEN 1 DROP ANY',
  'idle: IDLETTL 5000',
  'job: GROUP g ACKWAIT 5000 MAXDELIVER 1 EXHAUSTED DISCARD',
]
const KEPT = { age: 2, len: 2, idle: 0, pending: 1 }
const REMOVED = { age: 0, len: 1, idle: undefined, pending: 0 }

/** Makes an asynchronous method wait until the result is called. */
function stall<Name extends string>(owner: Record<Name, (...args: never[]) => Promise<unknown>>, name: Name) {
  const original = owner[name]
  let resume!: () => void
  const resumed = new Promise<void>(resolve => (resume = resolve))
  owner[name] = async function (this: unknown, ...args) {
    await resumed
    return original.apply(this, args)
  }
  return (): void => {
    owner[name] = original
    resume()
  }
}

t.test('unchecked definitions', { ...SLOW, ...needsEtcd, timeout: 600_000 }, async t => {
  const { urls } = await startEtcd(t)
  const clock = new FakeClock(Date.now())
  const start = async (dir: string, port: number) => {
    const values = { clusterEnabled: true, clusterEtcd: urls, clusterNodeTimeout: 3_600_000, port }
    const manual = ({ timers }: MillraceServer): void => void (timers.manual = true)
    const { server } = await startInProcess(t, dir, values, manual, { clock })
    const client = new NodeClient(port)
    t.teardown(() => client.close())
    const run = <T>(line: string) => client.call<T>(...line.replace('@', HIGH).split(' '))
    return { server, run, dir, port, address: `127.0.0.1:${port}` }
  }
  const low = await start(tempDir(t), await reservePort())
  let high = await start(tempDir(t), await reservePort())
  t.match(await runCli(['create', '--etcd', urls, '--replicas', '0', low.address, high.address]), { status: 0 })

  const checked = () =>
    until('it has checked them', async () => /cluster_prefixes_checked:1/.test(await high.run('CLUSTER INFO')))
  const pass = (): void => {
    for (let round = 0; round < 3; round++) {
      clock.advance(6000)
      high.server.timers.runDue()
    }
  }
  const held = () => {
    const stream = (name: string) => high.server.keyspace.database(0).peek(`${name}:${HIGH}`)?.value as StreamValue
    const [age, len, idle] = ['age', 'len', 'idle'].map(name => stream(name)?.length)
    return { age, len, idle, pending: stream('job').group('g')!.pendingCount }
  }
  const fill = async (): Promise<void> => {
    await high.run('FLUSHALL')
    for (const line of REMOVING) await high.run(`XPREFIXSET ${line}`)
    for (const name of ['age', 'age', 'len', 'len', 'job']) await high.run(`XADD ${name}:@ * n 1`)
    for (const line of ['XADD idle:@ MAXLEN 0 * n 1', 'XREADPREFIX job: g ann']) await high.run(line)
  }
  const clear = () =>
    Promise.all(
      REMOVING.map(async line => {
        const client = new NodeClient(low.port)
        await client.call('XPREFIXSET', ...line.replace(/(MAX\w+|IDLETTL) \d+/, '$1 NONE').split(' '))
        client.close()
      }),
    )

  /** @param takeOver replaces `high`, which has missed a change, with the next primary of its shard */
  const loadsFirst = async (t: Test, takeOver: () => Promise<unknown>): Promise<void> => {
    await fill()
    await high.server.close({ save: false })
    await clear()
    const load = stall(Applier.prototype, 'run')
    t.teardown(load)
    await takeOver()
    await until('it is the primary', () => high.server.clusterNode!.writable)
    pass()
    t.same(held(), KEPT)
    t.ok(high.server.cluster!.router.isHeld(hashSlot(HIGH)), 'commands wait too')
    const length = high.run('XLEN age:@')
    load()
    t.equal(await length, 2)
    await checked()
    pass()
    t.same(held(), KEPT)
  }

  await t.test('after a restart, nothing runs before the newer ones are loaded', t =>
    loadsFirst(t, async () => (high = await start(high.dir, high.port))),
  )

  await t.test('a primary that etcd does not answer removes nothing once a change is confirmed', async t => {
    await fill()
    const answer = stall(high.server.clusterNode!.store.etcd, 'range')
    t.teardown(answer)
    await clear()
    t.match(await high.run('CLUSTER INFO'), 'cluster_prefixes_checked:0')
    pass()
    t.equal(await high.run('XREADPREFIX job: g bob'), null, 'the last delivery is not repeated')
    t.same(held(), KEPT)
    answer()
    await checked()
    pass()
    t.same(held(), KEPT)
    t.not(await high.run('XREADPREFIX job: g bob'), null, 'the entry is retried without MAXDELIVER')
  })

  await t.test('removals that have waited happen when the definitions turn out to be the same', async t => {
    await fill()
    const { store } = high.server.clusterNode!
    const answers = [stall(store.etcd, 'range'), stall(store.etcd, 'revision')]
    t.teardown(() => answers.forEach(answer => answer()))
    await until('its last read is too old', () => !store.isCurrent)
    await high.run('XADD own:@ * n 1')
    await high.run('XCFGSET own:@ MAXAGE 5000 DROP ANY')
    pass()
    t.same([held(), await high.run('XLEN own:@')], [KEPT, 0], 'a stream outside all prefixes does not wait')
    for (const answer of answers) answer()
    await until('it has removed them', async () => {
      pass()
      await high.run('XREADPREFIX job: g bob')
      return JSON.stringify(held()) === JSON.stringify(REMOVED)
    })
    t.same(held(), REMOVED)
  })

  await t.test('a promoted replica loads the newer ones first', async t => {
    const replica = await start(tempDir(t), await reservePort())
    t.match(await runCli(['add', '--etcd', urls, '--shard', high.address, replica.address]), { status: 0 })
    await until('it is in sync', () => replica.server.cluster!.hasJoined && !replica.server.cluster!.isSpare)
    // A primary that stops in order would hand its shard over before the change.
    t.capture(high.server.clusterNode!, 'leave', async () => undefined)
    // The stop then looks like a crash, after which the replica would take over before the change too.
    t.intercept(PrimaryLink.prototype, 'refusal', { value: undefined })
    await loadsFirst(t, async () => {
      high = replica
      for (const line of ['CLUSTER FAILOVER FORCE', 'CONFIG SET cluster-node-timeout 1000']) await high.run(line)
    })
  })
})
