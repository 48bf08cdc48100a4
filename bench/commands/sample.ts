// The samples of one row, or of the points of one curve, in a process of its own so that no row is measured by a client
// that the rows before it have warmed or worn. Started by sampling.ts with a SampleRequest as its argument; prints each
// server's as JSON.
//
// A shared machine changes its speed within seconds, so the servers take turns several times in a round. One whose
// turn it is not is stopped: its checkpoint or rewrite neither disturbs another nor gets time for nothing.

import { Peer } from '../harness/peer.js'
import type { PeerName } from '../harness/peer.js'
import { ownCpuSeconds, stolenSeconds } from '../harness/processes.js'
import { encode, sendAll, target } from '../harness/wire-client.js'
import { joined } from './comparison.js'
import type { Measured, Row } from './load.js'
import { growthRows } from './rows/growth.js'
import { pendingRows } from './rows/pending.js'
import { rows } from './rows/rows.js'

export interface SampleRequest {
  /** Each with the operations of a turn, and with servers of its own. */
  readonly rows: readonly { readonly name: string; readonly operations: number }[]
  /** Each with its share of the usual warm-up. */
  readonly servers: readonly { readonly name: PeerName; readonly warmUp: number }[]
  readonly rounds: number
  /** Of each server in a round. */
  readonly turns: number
}

export interface Sample extends Measured {
  /** Processor time of the server's threads and children while it was measured. */
  readonly cpuSeconds: number
  /** That of whoever made the load. */
  readonly loadCpuSeconds: number
  /** What the host of a virtual machine withheld of each core meanwhile. */
  readonly stolenSeconds: number
  /** After the measurement. */
  readonly rssAnonBytes: number
  readonly diskBytes: number
}

/** One server of one row. */
interface Side {
  readonly row: Row
  readonly server: Peer
  /** Of a turn. */
  readonly operations: number
  readonly warmUpShare: number
  /** A sample for each turn so far. */
  readonly taken: Sample[]
}

/** After so long a stop all that goes by the clock is due at once, such as a checkpoint: that is no cost of a turn. */
const LONG_STOP_MS = 10_000
const stoppedAtMs = new Map<Peer, number>()

function stop(server: Peer): void {
  server.signal('SIGSTOP')
  stoppedAtMs.set(server, performance.now())
}

async function goOn(server: Peer): Promise<void> {
  server.signal('SIGCONT')
  if (performance.now() - stoppedAtMs.get(server)! > LONG_STOP_MS) await server.settle()
}

async function makeReady({ row, server, operations, warmUpShare }: Side, turns: number): Promise<void> {
  target.host = server.host
  await server.start()
  // It keeps nothing, compiles nothing and understands no pipeline.
  if (server.name !== 'floor') {
    await row.prepare?.(server.port, turns * operations)
    if (row.needsCheckpoint === true && server.name === 'millrace') await sendAll(server.port, [encode('SAVE')])
    await row.warmUp(server.port, warmUpShare)
  }
  await server.settle()
  stop(server)
}

async function takeTurn({ row, server, operations, taken }: Side): Promise<void> {
  const done = taken.length * operations
  target.host = server.host
  await goOn(server)
  await row.beforeTurn?.(server.port, operations, done)
  const before = server.cpuSeconds()
  const loadBefore = ownCpuSeconds()
  const stolenBefore = stolenSeconds()
  const measured = await row.measure(server.port, operations, done)
  stop(server)
  taken.push({
    ...measured,
    cpuSeconds: server.cpuSeconds() - before,
    loadCpuSeconds: ownCpuSeconds() - loadBefore,
    stolenSeconds: stolenSeconds() - stolenBefore,
    rssAnonBytes: server.rssAnonBytes(),
    diskBytes: server.diskBytes(),
  })
}

function rowNamed(name: string): Row {
  const row = [...rows, ...pendingRows, ...growthRows].find(row => row.name === name)
  if (row === undefined) throw new Error(`there is no row ${name}`)
  return row
}

/** For each row and server a sample for each round. */
async function takeSamples(request: SampleRequest): Promise<Sample[][][]> {
  const { servers, rounds, turns } = request
  const byRow = request.rows.map(({ name, operations }) => {
    const row = rowNamed(name)
    return servers.map(({ name, warmUp }): Side => {
      return { row, server: new Peer(name, row.fsync), operations, warmUpShare: warmUp, taken: [] }
    })
  })
  // The points of one server follow each other: a single turn of Redis may take longer than the machine keeps a speed.
  const order = servers.flatMap((_, i) => byRow.map(sides => sides[i]))
  try {
    for (const sides of byRow) {
      // Clients know one host at a time.
      if (sides[0].server.foreign) for (const side of sides) await makeReady(side, rounds * turns)
      else await Promise.all(sides.map(side => makeReady(side, rounds * turns)))
    }
    for (let turn = 0; turn < rounds * turns; turn++, order.reverse()) for (const side of order) await takeTurn(side)
  } finally {
    for (const { server } of order) await server.remove()
  }
  const roundsOf = ({ taken }: Side) => Array.from({ length: rounds }, () => joined(taken.splice(0, turns)))
  return byRow.map(sides => sides.map(roundsOf))
}

process.stdout.write(JSON.stringify(await takeSamples(JSON.parse(process.argv[2]) as SampleRequest)))
