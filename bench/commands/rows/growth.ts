// How cost grows: the same command over ever more entries, streams, clients and bytes. Each row is one point of a
// curve. Run with --growth.

import { createHash } from 'node:crypto'
import { encode, sendAll } from '../../harness/wire-client.js'
import { benchmark, timed, warmUpWith } from '../load.js'
import type { Measured, Row } from '../load.js'
import { ENTRY, fill, V16, xautoclaim } from './rows.js'

const ENTRIES = [1_000, 10_000, 100_000, 1_000_000, 10_000_000]
const STREAMS = [1, 100, 10_000, 100_000]
const CLIENTS = [1, 10, 100, 1_000, 10_000]
const VALUE_BYTES = [16, 256, 4_096, 65_536, 1_048_576]
const READ_COUNT = 100
const GROUP_ENTRIES = 1000
const OPERATIONS = 500_000
/** Bytes sent in one point of the curve over value sizes, at most. */
const VALUE_VOLUME_BYTES = 2 ** 30

const APPEND = `return redis.call('XADD', KEYS[1], '*', 'field', ARGV[1]) and redis.call('XLEN', KEYS[1])`
const APPEND_SHA = createHash('sha1').update(APPEND).digest('hex')

type Point = Omit<Row, 'name' | 'what' | 'fsync' | 'curve'>

function curve(name: string, xName: string, x: number, what: string, point: Point): Row {
  const label = x.toLocaleString('en')
  return {
    name: `${name}@${x}`,
    what: `${what}, ${xName}: ${label}`,
    fsync: 'everysec',
    curve: { name, x, xName },
    ...point,
  }
}

const warmXadd = (port: number) => warmUpWith(port, 1, 50, 16, ['XADD', 'warm', '*', ...ENTRY])

/** A point whose command is another than warmXadd's: V8 compiles anew at the first of them, and at its checkpoint. */
function xaddPoint(operations: number, measure: (port: number, n: number) => Promise<Measured>): Point {
  const warmUp = async (port: number) => {
    await warmXadd(port)
    for (let run = 0; run < 2; run++) await measure(port, Math.ceil(Math.min(operations, OPERATIONS / 4) / 2))
  }
  return { unit: 'XADD', operations, warmUp, measure }
}

function xaddOnto(entries: number): Row {
  return curve('xadd-by-entries', 'entries in the stream before', entries, 'XADD, 50 clients, pipeline 16', {
    unit: 'XADD',
    operations: OPERATIONS,
    needsManyTurns: true,
    prepare: port => fill(port, 1, entries),
    warmUp: warmXadd,
    measure: (port, n) => benchmark(port, n, 50, 16, ['XADD', 'stream', '*', ...ENTRY]),
  })
}

function xaddOver(streams: number): Row {
  return curve('xadd-by-streams', 'streams', streams, 'XADD, 50 clients, pipeline 16', {
    unit: 'XADD',
    operations: OPERATIONS,
    needsManyTurns: true,
    warmUp: async port => {
      await warmXadd(port)
      await benchmark(
        port,
        Math.max(streams * 4, 10_000),
        50,
        16,
        ['XADD', 'stream:__rand_int__', '*', ...ENTRY],
        streams,
      )
    },
    measure: (port, n) => benchmark(port, n, 50, 16, ['XADD', 'stream:__rand_int__', '*', ...ENTRY], streams),
  })
}

function xaddBy(clients: number): Row {
  // Each turn connects anew: ten commands for each connection at least.
  const operations = Math.max(OPERATIONS / 4, clients * 200)
  const point = xaddPoint(operations, (port, n) => benchmark(port, n, clients, 1, ['XADD', 'stream', '*', ...ENTRY]))
  return curve('xadd-by-clients', 'clients', clients, 'XADD, pipeline 1', point)
}

function xaddOf(bytes: number): Row {
  const operations = Math.min(OPERATIONS / 4, Math.ceil(VALUE_VOLUME_BYTES / bytes))
  const command = ['XADD', 'stream', '*', 'field', 'x'.repeat(bytes)]
  const point = xaddPoint(operations, (port, n) => benchmark(port, n, 50, 1, command))
  return curve('xadd-by-value-bytes', 'bytes of the value', bytes, 'XADD of one field, 50 clients, pipeline 1', point)
}

/** New groups read, or acknowledge, the last entries of a stream of `entries`. */
function groupOn(entries: number, step: 'XREADGROUP' | 'XACK'): Row {
  const times = <T>(length: number, make: (i: number) => T) => Array.from({ length }, (_, i) => make(i))
  const groups = (n: number, done: number) => times(n / GROUP_ENTRIES, i => `group:${done}:${i}`)
  const batches = times(GROUP_ENTRIES / READ_COUNT, i =>
    times(READ_COUNT, k => `${entries - GROUP_ENTRIES + i * READ_COUNT + k + 1}-0`),
  )
  const reads = (group: string) =>
    batches.map(() => encode('XREADGROUP', 'GROUP', group, 'worker', 'COUNT', READ_COUNT, 'STREAMS', 'stream', '>'))
  const acks = (group: string) => batches.map(ids => encode('XACK', 'stream', group, ...ids))
  const opening = (group: string) => [
    encode('XGROUP', 'CREATE', 'stream', group, `${entries - GROUP_ENTRIES}-0`),
    ...(step === 'XACK' ? reads(group) : []),
  ]
  const beforeTurn = (port: number, n: number, done: number) => sendAll(port, groups(n, done).flatMap(opening))
  const measure = (port: number, n: number, done: number) => {
    const commands = groups(n, done).flatMap(step === 'XACK' ? acks : reads)
    return timed(port, n, async client => {
      for (const command of commands) await client.send(command, 1)
    })
  }
  return curve(`${step.toLowerCase()}-by-entries`, 'entries in the stream', entries, `${step} of ${READ_COUNT}`, {
    unit: 'entry',
    operations: OPERATIONS,
    needsManyTurns: true,
    prepare: port => fill(port, 1, entries),
    warmUp: port => beforeTurn(port, OPERATIONS, -1).then(() => measure(port, OPERATIONS, -1)),
    beforeTurn,
    measure,
  })
}

function scriptOn(entries: number): Row {
  const command = (key: string) => ['EVALSHA', APPEND_SHA, '1', key, V16]
  return curve('evalsha-by-entries', 'entries in the stream before', entries, 'EVALSHA of XADD and XLEN', {
    unit: 'EVALSHA',
    operations: OPERATIONS / 2,
    needsManyTurns: true,
    prepare: port => fill(port, 1, entries),
    async warmUp(port) {
      await sendAll(port, [encode('SCRIPT', 'LOAD', APPEND)])
      await warmUpWith(port, 1, 50, 16, command('warm'))
    },
    measure: (port, n) => benchmark(port, n, 50, 16, command('stream')),
  })
}

function claimAmong(pending: number): Row {
  const name = 'xautoclaim-by-pending'
  const row = xautoclaim(pending)
  return { ...row, name: `${name}@${pending}`, curve: { name, x: pending, xName: 'busy pending entries' } }
}

export const growthRows: readonly Row[] = [
  ...ENTRIES.map(xaddOnto),
  ...STREAMS.map(xaddOver),
  ...CLIENTS.map(xaddBy),
  ...VALUE_BYTES.map(xaddOf),
  ...ENTRIES.map(entries => groupOn(entries, 'XREADGROUP')),
  ...ENTRIES.map(entries => groupOn(entries, 'XACK')),
  ...ENTRIES.map(claimAmong),
  ...ENTRIES.map(scriptOn),
]
