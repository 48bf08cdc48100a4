// The samples of one row, in a process of its own so that no row is measured by a client that the rows before it have
// warmed or worn. Started by sampling.ts with a SampleRequest as its argument; prints a Sampled as JSON.
//
// A shared machine changes its speed within seconds, so the two servers take turns several times in a round. The one
// whose turn it is not is stopped: its checkpoint or rewrite neither disturbs the other nor gets time for nothing.

import { joined } from './figures.js'
import { growthRows } from './growth-rows.js'
import type { Measured, Row } from './load.js'
import { ownCpuSeconds, Peer, stolenSeconds } from './peer.js'
import type { PeerName } from './peer.js'
import { pendingRows } from './pending-rows.js'
import { rows } from './rows.js'
import { target } from './wire-client.js'

export interface SampleRequest {
  readonly row: string
  readonly peer: PeerName
  readonly rounds: number
  /** Of each server in a round, and the operations in each. */
  readonly turns: number
  readonly operations: number
  /** Shares of the usual warm-up: of the peer, of Millrace. */
  readonly warmUp: readonly [number, number]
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

/** A sample for each round; `peer` is the server that Millrace is compared with. */
export interface Sampled {
  readonly peer: Sample[]
  readonly millrace: Sample[]
}

async function makeReady(row: Row, server: Peer, operations: number, warmUpShare: number): Promise<void> {
  target.host = server.host
  await server.start()
  await row.prepare?.(server.port, operations)
  await row.warmUp(server.port, warmUpShare)
  await server.settle()
  server.signal('SIGSTOP')
}

async function takeTurn(row: Row, server: Peer, operations: number, done: number): Promise<Sample> {
  target.host = server.host
  server.signal('SIGCONT')
  await row.beforeTurn?.(server.port, operations, done)
  const before = server.cpuSeconds()
  const loadBefore = ownCpuSeconds()
  const stolenBefore = stolenSeconds()
  const measured = await row.measure(server.port, operations, done)
  server.signal('SIGSTOP')
  return {
    ...measured,
    cpuSeconds: server.cpuSeconds() - before,
    loadCpuSeconds: ownCpuSeconds() - loadBefore,
    stolenSeconds: stolenSeconds() - stolenBefore,
    rssAnonBytes: server.rssAnonBytes(),
    diskBytes: server.diskBytes(),
  }
}

async function takeSamples(row: Row, request: SampleRequest): Promise<Sampled> {
  const { peer: name, rounds, turns, operations, warmUp } = request
  const servers = [new Peer(name, row.fsync), new Peer('millrace', row.fsync)]
  const taken: Sample[][] = [[], []]
  try {
    const ready = (server: Peer, side: number) => makeReady(row, server, rounds * turns * operations, warmUp[side])
    // Clients know one host at a time.
    if (servers[0].foreign) for (const [side, server] of servers.entries()) await ready(server, side)
    else await Promise.all(servers.map(ready))
    for (let turn = 0; turn < rounds * turns; turn++) {
      for (const side of [turn % 2, 1 - (turn % 2)]) {
        taken[side].push(await takeTurn(row, servers[side], operations, turn * operations))
      }
    }
  } finally {
    for (const server of servers) await server.remove()
  }
  const [peer, millrace] = taken.map(all => Array.from({ length: rounds }, () => joined(all.splice(0, turns))))
  return { peer, millrace }
}

const request = JSON.parse(process.argv[2]) as SampleRequest
const row = [...rows, ...pendingRows, ...growthRows].find(({ name }) => name === request.row)
if (row === undefined) throw new Error(`there is no row ${request.row}`)
process.stdout.write(JSON.stringify(await takeSamples(row, request)))
