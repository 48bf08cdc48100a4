// The samples of one row, in a process of its own so that no row is measured by a client that the rows before it have
// warmed or worn. Started by sampling.ts with a SampleRequest as its argument; prints each server's as JSON.
//
// A shared machine changes its speed within seconds, so the servers take turns several times in a round. One whose
// turn it is not is stopped: its checkpoint or rewrite neither disturbs another nor gets time for nothing.

import { joined } from './figures.js'
import { growthRows } from './growth-rows.js'
import type { Measured, Row } from './load.js'
import { ownCpuSeconds, Peer, stolenSeconds } from './peer.js'
import type { PeerName } from './peer.js'
import { pendingRows } from './pending-rows.js'
import { rows } from './rows.js'
import { encode, sendAll, target } from './wire-client.js'

export interface SampleRequest {
  readonly row: string
  /** Each with its share of the usual warm-up. */
  readonly servers: readonly { readonly name: PeerName; readonly warmUp: number }[]
  readonly rounds: number
  /** Of each server in a round, and the operations in each. */
  readonly turns: number
  readonly operations: number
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

async function makeReady(row: Row, server: Peer, operations: number, warmUpShare: number): Promise<void> {
  target.host = server.host
  await server.start()
  // It keeps nothing, compiles nothing and understands no pipeline.
  if (server.name !== 'floor') {
    await row.prepare?.(server.port, operations)
    if (row.needsCheckpoint === true && server.name === 'millrace') await sendAll(server.port, [encode('SAVE')])
    await row.warmUp(server.port, warmUpShare)
  }
  await server.settle()
  stop(server)
}

async function takeTurn(row: Row, server: Peer, operations: number, done: number): Promise<Sample> {
  target.host = server.host
  await goOn(server)
  await row.beforeTurn?.(server.port, operations, done)
  const before = server.cpuSeconds()
  const loadBefore = ownCpuSeconds()
  const stolenBefore = stolenSeconds()
  const measured = await row.measure(server.port, operations, done)
  stop(server)
  return {
    ...measured,
    cpuSeconds: server.cpuSeconds() - before,
    loadCpuSeconds: ownCpuSeconds() - loadBefore,
    stolenSeconds: stolenSeconds() - stolenBefore,
    rssAnonBytes: server.rssAnonBytes(),
    diskBytes: server.diskBytes(),
  }
}

/** For each server a sample for each round. */
async function takeSamples(row: Row, request: SampleRequest): Promise<Sample[][]> {
  const { rounds, turns, operations } = request
  const servers = request.servers.map(({ name }) => new Peer(name, row.fsync))
  const taken = servers.map((): Sample[] => [])
  try {
    const ready = (server: Peer, side: number) =>
      makeReady(row, server, rounds * turns * operations, request.servers[side].warmUp)
    // Clients know one host at a time.
    if (servers[0].foreign) for (const [side, server] of servers.entries()) await ready(server, side)
    else await Promise.all(servers.map(ready))
    const order = [...servers.keys()]
    for (let turn = 0; turn < rounds * turns; turn++, order.reverse()) {
      for (const side of order) taken[side].push(await takeTurn(row, servers[side], operations, turn * operations))
    }
  } finally {
    for (const server of servers) await server.remove()
  }
  return taken.map(all => Array.from({ length: rounds }, () => joined(all.splice(0, turns))))
}

const request = JSON.parse(process.argv[2]) as SampleRequest
const row = [...rows, ...pendingRows, ...growthRows].find(({ name }) => name === request.row)
if (row === undefined) throw new Error(`there is no row ${request.row}`)
process.stdout.write(JSON.stringify(await takeSamples(row, request)))
