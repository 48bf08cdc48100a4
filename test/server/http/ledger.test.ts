// The ledger follows the directory, and its lines tell when a group must be looked at again.

import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { isDue, addLine, levelOf, QUEUE_MAX, queueOf } from '../../../src/http/health/lines.js'
import type { Diagnosis } from '../../../src/http/health/diagnosis.js'
import { withQueues } from '../../../src/commands/queue/queues-of.js'
import { Keyspace } from '../../../src/keyspace/keyspace.js'
import { State } from '../../../src/keyspace/stream-stats-table.js'
import { HashValue } from '../../../src/types/hash/hash-value.js'
import { createStream } from '../../../src/types/stream/stream.js'
import { fc } from '../../support/fast-check.js'
import { MemoryRows } from '../../support/memory-rows.js'

t.test('marks and lines stay with their keys as records move, and their memory goes with them', async t => {
  const step = fc.tuple(fc.constantFrom('stream', 'stream', 'hash', 'remove', 'use', 'write', 'write'), fc.nat(120))
  const property = fc.property(fc.array(step, { maxLength: 600, size: 'max' }), steps => {
    const keyspace = new Keyspace({ rows: new MemoryRows(), databases: 1, clock: new FakeClock(), extend: withQueues })
    const db = keyspace.database(0)
    const statsTable = db.generation.startStatsTable()
    const model = new Map<string, { state: State; lines: number[] }>()
    for (const [action, number] of steps) {
      const key = `key${number}`
      const known = model.get(key)
      if (action === 'stream') {
        db.put(key, createStream(keyspace.rows))
        model.set(key, { state: State.Changed, lines: known?.lines ?? [] })
      } else if (action === 'hash') {
        db.put(key, HashValue.create(keyspace.rows))
        model.set(key, { state: State.None, lines: [] })
      } else if (action === 'remove') {
        db.remove(key)
        model.delete(key)
      } else if (known !== undefined && known.state !== State.None) {
        if (action === 'use') db.valueToRead(key, 'stream')
        else known.lines = Array.from({ length: 3 * (number % 3) }, (_, i) => number + i + 1)
        known.state = action === 'use' ? State.Changed : State.Current
        if (action === 'write') statsTable.write(db.findEvenExpired(key)!.ref, State.Current, 1, known.lines)
      }
    }
    for (const [key, expected] of model) {
      const { ref } = db.findEvenExpired(key)!
      const found = { state: statsTable.stateOf(ref), lines: statsTable.linesOf(ref) }
      if (JSON.stringify(found) !== JSON.stringify(expected)) return false
    }
    for (const key of model.keys()) db.remove(key)
    db.generation.dispose()
    return keyspace.directoryBytes === 0 && statsTable.pages.every(page => page === undefined)
  })
  await t.resolves(fc.assert(property))
})

t.test('a line is due from its time on, or after an hour', async t => {
  const times = [fc.integer({ min: 0, max: 4e12 }), fc.integer({ min: 1, max: 1e7 }), fc.nat(2)] as const
  const property = fc.property(...times, (atMs, inMs, level) => {
    const observation = { atMs, lag: 1, pending: 0, deadLetters: 0, oldestUnfinishedMs: 0 }
    const lines: number[] = []
    addLine(lines, QUEUE_MAX, { level, observation } as Diagnosis, inMs)
    const [tag] = lines
    const dueS = Math.ceil((atMs + Math.min(inMs, 3_600_000)) / 1000)
    const found = [Math.floor(atMs / 1000), dueS - 1, dueS, dueS + 3600].map(nowS => isDue(tag, nowS))
    return found.join() === 'false,false,true,true' && levelOf(tag) === level && queueOf(tag) === QUEUE_MAX
  })
  await t.resolves(fc.assert(property, { numRuns: 1000, examples: [[1, 1e7, 0]] }))
})
