// The history checker at CI size: faults lose nothing.

import t from 'tap'
import { seeded, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { needsEtcd, until } from '../harness.js'
import { Checker } from './checker.js'
import type { Round } from './checker.js'
import { needsEtcdctl } from './etcd-restore.js'

const { seed } = seeded()
t.comment(`SEED=${seed}`)

/** A short run has only the last. The round that restores etcd has the faults of the first. */
const ROUNDS: readonly Round[] = [
  { faults: ['kill', 'isolate'], move: true },
  { faults: ['block-inbound', 'pause'], etcd: 'cut-leader' },
  { faults: ['kill-with-replica-over-quota', 'lose-tail'] },
  { faults: ['block-outbound', 'wipe'], etcd: 'pause-all' },
  { faults: ['power-loss-of-all', 'corrupt'] },
]

t.test('nothing acknowledged or delivered is lost', { ...SLOW, ...needsEtcd }, async t => {
  const timeouts = { nodeTimeoutMs: 2000, recoveryTimeoutMs: 20_000 }
  const checker = await Checker.start(t, {
    seed,
    shards: 2,
    prefixGroup: true,
    etcdMembers: sized(1, 3),
    // The second shard.
    light: [1, 3, 5],
    ...timeouts,
    log: line => t.comment(line),
  })
  await checker.startLoad()
  for (const round of ROUNDS.slice(sized(-1, 0))) await checker.run(round)
  await t.test('also when etcd is restored from before failovers and a move', needsEtcdctl, async t => {
    const restore = { etcd: 'bumped', snapshot: 'before-faults', nodes: sized('running', 'restarted') } as const
    await checker.run({ faults: ['kill', 'isolate'], move: true, restore })
    t.equal(checker.counts.get('etcd restores that needed recover'), 1)
  })
  await until('every stream has been consumed', () => checker.streams.every(({ history }) => history.acks.size > 0))
  t.same(await checker.check(), [])
  t.ok(checker.totals.byPrefix > 0, 'the prefix group has delivered')
  t.comment(JSON.stringify({ failovers: checker.failovers, ...checker.totals, ...Object.fromEntries(checker.counts) }))
})
