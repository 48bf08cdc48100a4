// Which failed connections show that a primary no longer listens.

import t from 'tap'
import { ReplicaRole } from '../../../src/cluster/failover/replica-role.js'
import { Config } from '../../../src/config/config.js'
import { ClosedError } from '../../../src/replication/link-socket.js'
import type { ReplicationManager } from '../../../src/replication/manager.js'
import { RefusalDetector } from '../../../src/replication/refusal-detector.js'

const coded = (code: string): Error => Object.assign(new Error(code), { code })

const FAILURES: Record<string, [error: Error, hasReceived: boolean]> = {
  refused: [coded('ECONNREFUSED'), false],
  unreachable: [coded('EHOSTUNREACH'), false],
  timeout: [new Error('timeout'), false],
  dropped: [new ClosedError(), false],
  reset: [coded('ECONNRESET'), false],
  lost: [coded('ECONNRESET'), true],
  answered: [new ClosedError(), true],
}

function refusalAfter(events: string): string | undefined {
  const detector = new RefusalDetector()
  for (const event of events.split(' ')) {
    if (event === 'up') detector.accepted()
    else detector.failed(...FAILURES[event])
  }
  return detector.refusal
}

t.test('a refusal, or two connections in a row that are dropped without a byte', async t => {
  t.equal(refusalAfter('up lost refused'), 'refused')
  t.equal(refusalAfter('up lost refused answered dropped dropped'), 'refused')
  t.equal(refusalAfter('up lost dropped reset'), 'dropped')
})

t.test('not a reset, silence, an answer, a link that was never up, or one that is up again', async t => {
  for (const events of [
    'up lost reset',
    'up lost reset up lost reset',
    'up lost dropped answered dropped',
    'up lost timeout timeout',
    'up lost unreachable unreachable',
    'up lost answered answered',
    'refused dropped dropped',
    'up lost refused up',
  ]) {
    t.equal(refusalAfter(events), undefined, events)
  }
})

t.test('a cluster node believes a refusal at once, and drops after a tenth of its timeout', async t => {
  const believes = (refusal: string | undefined, elapsedMs: number): boolean => {
    const replication = { sequence: 0, link: { state: 'connect', refusal } } as unknown as ReplicationManager
    const role = new ReplicaRole({ ...new Config().values, clusterNodeTimeout: 3000 }, replication, {
      isSlow: () => false,
    })
    role.elapse(elapsedMs)
    return role.isRefused
  }
  t.same([believes('refused', 0), believes('dropped', 299), believes('dropped', 300)], [true, false, true])
  t.notOk(believes(undefined, 2999))
})

t.test('a cluster node does not blame its primary for silence while its own disk is slow', async t => {
  const link = { state: 'connected', socket: { isWaiting: true, close: () => undefined } }
  const disk = { syncMs: 1500, isSlow: (ms: number) => disk.syncMs >= ms }
  const values = { ...new Config().values, clusterNodeTimeout: 3000 }
  const role = new ReplicaRole(values, { sequence: 0, link } as unknown as ReplicationManager, disk)
  role.elapse(60_000)
  t.equal(role.suspectedMs, -3000)
  disk.syncMs = 1499
  role.elapse(3000)
  t.equal(role.suspectedMs, 0)
})
