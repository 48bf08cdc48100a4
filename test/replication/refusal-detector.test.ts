// Which failed connections show that a primary no longer listens.

import t from 'tap'
import { ClosedError } from '../../src/replication/link-socket.js'
import { RefusalDetector } from '../../src/replication/refusal-detector.js'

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

function isRefusedAfter(events: string): boolean {
  const detector = new RefusalDetector()
  for (const event of events.split(' ')) {
    if (event === 'up') detector.accepted()
    else detector.failed(...FAILURES[event])
  }
  return detector.isRefused
}

t.test('a refusal, or two connections in a row that are dropped without a byte', async t => {
  for (const events of ['up lost refused', 'up lost dropped reset', 'up lost refused answered']) {
    t.ok(isRefusedAfter(events), events)
  }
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
    t.notOk(isRefusedAfter(events), events)
  }
})
