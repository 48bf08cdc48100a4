// The failover rules without processes or clocks: the in-sync set, rounds, elections and incarnations.

import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { elect, patience } from '../../../src/cluster/failover/election.js'
import { Identity, isSameData } from '../../../src/cluster/failover/identity.js'
import { PrimaryRole } from '../../../src/cluster/failover/primary-role.js'
import type { NodeHealth, NodeRecord, ShardRecord } from '../../../src/cluster/records.js'
import { storeOptions } from '../../../src/cluster/settings.js'
import { Config } from '../../../src/config/config.js'
import { tempDir } from '../../support/temp-dir.js'

function shardWith(members: string): ShardRecord {
  const inSync = Object.fromEntries(Array.from(members, id => [id, `${id}.0`]))
  return { id: 's', epoch: 1, primary: 'p', nodes: ['p', 'a', 'b'], inSync }
}

const membersOf = (shard: ShardRecord | undefined) => shard && Object.keys(shard.inSync).join('')

class Link {
  answeredRound = 0
  sentRound = 0
  isClosed = false
  lagSeconds = 9
  close = () => void (this.isClosed = true)
  flush = () => true
  enqueueRound = (round: number) => void (this.sentRound = round)
}

/** Primary p with connected replicas a and b. Arguments such as 'ab' list nodes. */
class Rig {
  sequence = 0
  reachesEtcd = true
  journalFails = false
  diskStalledMs = 0
  health: Record<string, NodeHealth> = {}
  revision = 0
  corrupt = ''
  unpromotable = ''
  readonly links: Record<string, Link> = {}
  readonly role = new PrimaryRole({
    values: new Config().values,
    sequence: () => this.sequence,
    reachesEtcd: () => this.reachesEtcd,
    journalFails: () => this.journalFails,
    successorsAmong: members => members.filter(id => !this.unpromotable.includes(id)),
    diskStalledMs: () => this.diskStalledMs,
    healthOf: id => ({ corrupt: this.corrupt.includes(id), ...this.health[id] }),
    scheduleCommit: () => undefined,
  })

  constructor(members: string) {
    this.read(shardWith(members))
    for (const id of 'ab') this.connect(id, `${id}.0`)
    this.pass(100, 'ab')
  }

  connect(id: string, incarnation: string) {
    this.role.set.connected(id, incarnation, (this.links[id] = new Link()))
  }

  read(shard: ShardRecord) {
    this.role.set.update(shard, ++this.revision)
    this.answer('')
  }

  answer(ids: string) {
    this.role.beforeCommit()
    for (const id of ids) this.links[id].answeredRound = this.links[id].sentRound
    this.role.afterCommit()
  }

  pass(ms: number, answering: string) {
    for (let left = ms; left > 0; left -= 100) {
      this.role.elapse(100)
      this.answer(answering)
    }
  }

  /** Returns whether the reply may leave. */
  command(records = 1) {
    this.sequence += records
    const ticket = this.role.takeTicket()
    this.answer('')
    return () => this.role.confirmedTicket >= ticket
  }
}

t.test('writes and reads wait for every member, and share rounds', async t => {
  const rig = new Rig('pab')
  for (const records of [1, 0]) {
    const mayLeave = rig.command(records)
    rig.answer('a')
    t.notOk(mayLeave())
    rig.answer('b')
    t.ok(mayLeave())
  }
  const before = rig.links.a.sentRound
  const replies = Array.from({ length: 50 }, () => rig.command())
  rig.answer('ab')
  t.notOk(replies[49]())
  rig.answer('ab')
  t.ok(replies[49]())
  t.ok(rig.links.a.sentRound - before <= 3)
})

t.test('a member is awaited until its removal has been read', async t => {
  const rig = new Rig('pab')
  const mayLeave = rig.command()
  rig.pass(2000, 'a')
  t.same([rig.role.propose(), rig.role.availability], [undefined, 'waiting'])
  rig.pass(1200, 'a')
  const removal = rig.role.propose()!
  t.equal(membersOf(removal), 'pa')
  rig.pass(60_000, 'a')
  t.notOk(mayLeave())
  t.match(rig.role.writeRefusal, /^NOREPLICAS .* etcd/)
  rig.read(removal)
  t.same([mayLeave(), rig.role.availability, rig.role.hasUnconfirmed], [true, 'up', false])
})

t.test('a replica is awaited before it is proposed, and while the outcome is unknown', async t => {
  const rig = new Rig('pa')
  rig.pass(100, 'a')
  const first = rig.command()
  rig.answer('a')
  t.same([first(), rig.role.propose()], [false, undefined])
  rig.answer('ab')
  t.equal(membersOf(rig.role.propose()), 'pab')
  const second = rig.command()
  rig.links.b.close()
  rig.pass(60_000, 'a')
  rig.role.set.update(shardWith('pa'), rig.revision)
  rig.pass(100, 'a')
  t.notOk(second(), 'reading the same revision settles nothing')
  t.equal(membersOf(rig.role.propose()), 'pa')
  rig.read(shardWith('pa'))
  rig.pass(100, 'a')
  t.ok(second())
})

t.test("a new incarnation does not answer for the old one's membership", async t => {
  const rig = new Rig('pab')
  rig.connect('b', 'wiped.0')
  const mayLeave = rig.command()
  rig.pass(300, 'ab')
  t.notOk(mayLeave())
  t.equal(rig.role.propose()?.inSync.b, 'wiped.0')
})

t.test('below the minimum the set stays, writes are refused, and reads show only what is confirmed', async t => {
  const rig = new Rig('pab')
  rig.pass(4000, '')
  t.same([rig.role.propose(), rig.role.readRefusal], [undefined, undefined])
  t.match(rig.role.writeRefusal, /^NOREPLICAS .* 1 of 2 /)
  t.ok(rig.command(0)())
  rig.reachesEtcd = false
  t.match(rig.role.readRefusal, /^CLUSTERDOWN .* etcd/)
  rig.reachesEtcd = true
  t.notOk(rig.command()())
  t.match(rig.role.readRefusal, /^CLUSTERDOWN .* latest writes/)
})

t.test('slow members delay commands without failing them', async t => {
  const rig = new Rig('pab')
  rig.links.a.lagSeconds = rig.links.b.lagSeconds = 0
  rig.pass(20_000, '')
  t.equal(rig.role.availability, 'waiting')
  rig.pass(20_000, '')
  t.equal(rig.role.availability, 'down')
})

t.test('a handover waits for the last reply, and is given up after the timeout', async t => {
  const rig = new Rig('pab')
  rig.command()
  rig.read({ ...shardWith('pab'), successor: 'a' })
  t.same([rig.role.availability, rig.role.propose()], ['waiting', undefined])
  rig.pass(200, 'ab')
  t.has(rig.role.propose(), { epoch: 2, primary: 'a' })
  rig.pass(3000, 'ab')
  t.strictSame([rig.role.availability, rig.role.propose()], ['up', { ...shardWith('pab'), successor: undefined }])
})

t.test('a primary whose journal fails leaves the shard to its replicas', async t => {
  const rig = new Rig('pab')
  rig.journalFails = true
  rig.pass(3000, '')
  t.has(rig.role.propose(), { epoch: 2, primary: 'a' })
  t.equal(membersOf(rig.role.propose()), 'ab')
  rig.unpromotable = 'a'
  t.has(rig.role.propose(), { epoch: 2, primary: 'b' })
  rig.unpromotable = 'ab'
  t.equal(rig.role.propose(), undefined)
})

t.test('a primary whose disk is stalled leaves the shard only to a much faster one', async t => {
  const rig = new Rig('pab')
  const successor = (diskStalledMs: number, health: Rig['health']) => {
    Object.assign(rig, { diskStalledMs, health })
    return rig.role.propose()?.primary
  }
  t.equal(successor(0, {}), undefined)
  t.equal(successor(10_000, {}), 'a')
  t.same([rig.role.propose()!.epoch, membersOf(rig.role.propose())], [2, 'ab'])
  t.equal(successor(10_000, { a: { longestSync: 5 }, b: { longestSync: 4 } }), 'b')
  t.equal(successor(10_000, { a: { diskFull: true }, b: { corrupt: true } }), undefined)
  t.equal(successor(20_000, { a: { longestSync: 12 }, b: { longestSync: 10 } }), undefined)
  t.equal(successor(21_000, { a: { longestSync: 12 }, b: { longestSync: 10 } }), 'b')
  t.equal(successor(60_000, { a: { diskStalled: true } }), undefined, 'one copy could take no writes')
})

t.test('writes wait as long as the disks of all members are stalled', async t => {
  const rig = new Rig('pab')
  rig.diskStalledMs = 10_000
  rig.links.a.lagSeconds = rig.links.b.lagSeconds = 0
  rig.pass(120_000, '')
  t.same([rig.role.availability, rig.role.propose()], ['waiting', undefined])
})

t.test('a replica does not join while its disk is stalled', async t => {
  const rig = new Rig('pa')
  rig.links.b.close()
  rig.pass(100, 'a')
  rig.health.b = { diskStalled: true }
  rig.connect('b', 'b.0')
  rig.pass(500, 'ab')
  t.equal(rig.role.propose(), undefined)
  rig.health = {}
  rig.pass(500, 'ab')
  t.equal(membersOf(rig.role.propose()), 'pab')
})

t.test('a corrupt primary hands over to a sound member, and does not try again at once', async t => {
  const rig = new Rig('pab')
  rig.corrupt = 'pab'
  t.equal(rig.role.propose(), undefined)
  rig.corrupt = 'p'
  t.has(rig.role.propose(), { epoch: 1, successor: 'a' })
  rig.read(rig.role.propose()!)
  rig.pass(3000, 'ab')
  rig.read(rig.role.propose()!)
  rig.pass(3000, 'ab')
  t.equal(rig.role.propose(), undefined)
  rig.pass(30_000, 'ab')
  t.has(rig.role.propose(), { successor: 'a' })
})

t.test('elections', async t => {
  const report = (id: string, sequence: number, incarnation = `${id}.0`) => {
    return { id, sequence, incarnation, epoch: 1, suspects: true }
  }
  const outcome = (...reports: ReturnType<typeof report>[]) => {
    const next = elect(shardWith('pab'), reports, 2)
    return next && `${next.primary} of ${membersOf(next)}`
  }
  t.equal(outcome(report('a', 5), report('b', 6)), 'b of ba', 'the longest journal')
  t.equal(outcome(report('a', 5), report('p', 5)), 'p of pa', 'a restarted primary wins a tie')
  t.equal(outcome(report('p', 9, 'x.0'), report('a', 8, 'a.1'), report('b', 5)), 'b of pab', 'the only intact one')
  t.equal(outcome(report('p', 9, 'p.1'), report('a', 8, 'a.1')), undefined, 'b may be intact')
  t.equal(outcome(report('p', 9, 'x.0'), report('a', 7, 'a.1'), report('b', 8, 'b.2')), 'b of b', 'none is intact')
  t.equal(outcome(report('p', 0, 'x.0'), report('a', 0, 'y.0'), report('b', 0, 'z.0')), undefined, 'all are wiped')

  const also = (id: string, sequence: number, more: object) => ({ ...report(id, sequence), ...more })
  t.equal(outcome(report('a', 5), also('b', 5, { priority: 1 })), 'b of ba', 'the lowest priority')
  t.equal(outcome(also('a', 6, { priority: 0 }), report('b', 5)), 'b of ba', 'never priority 0')
  t.equal(outcome(also('a', 6, { priority: 0 })), undefined)
  t.equal(outcome(also('p', 6, { priority: 0 })), 'p of pab', 'a restarted primary is not promoted')
  t.equal(outcome(also('a', 6, { corrupt: true, priority: 1 }), report('b', 5)), 'b of ba', 'not the corrupt one')
  t.equal(outcome(also('a', 5, { diskFull: true, priority: 1 }), report('b', 5)), 'b of ba', 'not the full one')
  t.equal(outcome(also('a', 6, { corrupt: true })), 'a of pab', 'corrupt keys do not stop the others')
  t.has(elect(shardWith('pab'), [report('a', 6), also('b', 5, { priority: 1 })], 2), { primary: 'a', successor: 'b' })
  t.equal(outcome(also('a', 6, { confirmed: 6 }), also('b', 5, { priority: 1 })), 'a of pa', 'b is proven stale')
  const lost = (id: string, sequence: number, lostUpTo?: number) => ({ ...report(id, sequence, `${id}.1`), lostUpTo })
  t.equal(outcome(lost('p', 5, 8), lost('a', 7, 8), lost('b', 6, 8)), undefined, 'all have lost record 8')
  t.equal(outcome(lost('p', 5, 8), lost('a', 8), lost('b', 6, 8)), 'a of a')
  const corrupt = also('a', 6, { corrupt: true })
  t.equal(outcome(lost('p', 6), corrupt), 'p of p', 'a sound node that has all that the corrupt one has')
  t.equal(outcome(lost('p', 5), corrupt), 'a of pab', 'not one that has less')
  t.equal(outcome(report('p', 9, 'x.0'), corrupt), 'a of pab', 'nor one with other data')
  t.equal(outcome(also('b', 6, { incarnation: 'b.1', priority: 0 }), corrupt), 'a of pab', 'nor priority 0')
  t.equal(outcome(lost('p', 9), corrupt, report('b', 5)), 'b of ba', 'nor while an intact member is sound')

  const waits = (...reports: ReturnType<typeof report>[]) => patience(shardWith('pab'), reports)
  t.equal(waits(report('a', 1), report('b', 1)), 0)
  t.equal(waits(report('a', 1), also('b', 1, { suspects: false })), 1 / 3)
  t.equal(waits(report('a', 1), report('p', 1)), 1 / 3)
  t.equal(waits(also('p', 1, { restarted: true })), 5, 'a restarted node waits for a witness')
  t.equal(waits(also('p', 1, { restarted: true }), report('a', 0, 'x.0')), 5, 'a wiped node is none')
  t.equal(waits(also('p', 1, { restarted: true }), also('a', 1, { restarted: true })), 1 / 3)
})

t.test('an incarnation survives only what loses no data', async t => {
  const restart = ({ orderly = false, reboot = false, copy = false, wipe = false, starts = 1, position = 'e 5' }) => {
    let dir = tempDir(t, 'identity')
    const file = join(dir, 'cluster.json')
    for (const name of ['journal', 'store']) mkdirSync(join(dir, name))
    writeFileSync(join(dir, 'store/data.mdb'), '')
    const first = new Identity(dir)
    first.start(undefined, '- 1')
    if (orderly) first.stop('e 5')
    if (reboot) writeFileSync(file, readFileSync(file, 'utf8').replace('"bootId":"', '$&x'))
    if (wipe) rmSync(file)
    if (copy) cpSync(dir, (dir = tempDir(t, 'identity')), { recursive: true })
    const second = new Identity(dir)
    second.start({ id: first.id, starts } as NodeRecord, position)
    t.same([second.id, second.starts], [first.id, starts + 1])
    if (second.incarnation === first.incarnation) return 'kept'
    return isSameData(first.incarnation, second.incarnation) ? 'lost power' : 'new'
  }
  t.equal(restart({}), 'kept')
  t.equal(restart({ orderly: true, reboot: true, copy: true }), 'kept')
  t.equal(restart({ reboot: true }), 'lost power')
  t.equal(restart({ wipe: true }), 'new')
  t.equal(restart({ copy: true }), 'new')
  t.equal(restart({ orderly: true, starts: 2 }), 'new')
  t.equal(restart({ orderly: true, position: 'e 4' }), 'new')
})

t.test('unusable identity files and directives are refused', async t => {
  const dir = tempDir(t, 'identity')
  for (const text of ['', 'null', '{"version":2}', '{"version":1,"id":"x"}']) {
    writeFileSync(join(dir, 'cluster.json'), text)
    t.throws(() => new Identity(dir), /Cannot use .*cluster\.json/)
  }
  const check = (values: object) => () =>
    storeOptions({ ...new Config().values, clusterEtcd: '127.0.0.1:1', ...values })
  t.throws(check({ clusterEtcd: '' }), /needs cluster-etcd/)
  t.throws(check({ replicaof: '127.0.0.1 1' }), /replicaof/)
  t.throws(check({ tlsCluster: true }), /needs tls-replication/)
  t.throws(check({ tlsReplication: true }), /needs tls-port/)
})
