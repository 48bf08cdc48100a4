// The process of one case on one server. Takes a StepRequest as its argument, and sends its parent the Outcome.

import { Peer } from '../harness/peer.js'
import type { Outcome } from '../suite/results.js'
import type { Server } from '../suite/setup.js'
import { CASES } from './cases.js'

export interface StepRequest {
  readonly name: string
  readonly server: Server
  readonly scale: number
}

const { name, server, scale } = JSON.parse(process.argv[2]) as StepRequest
const { isSynced = false, run } = CASES[name]
const flags = isSynced && server.kind === 'kvrocks' ? ['--rocksdb.write_options.sync', 'yes'] : []

const finish = (outcome: Outcome): void => void process.send!(outcome)
const fail = (error: Error): void => finish({ points: [], error: error.message })

// The parent ends this process and what it has started.
process.on('uncaughtException', fail).on('disconnect', () => process.exit(1))
new Peer(server.kind, isSynced ? 'always' : 'everysec', flags, server.program)
  .use(peer => run({ peer, scale, phaseSeconds: Infinity }))
  .then(figures => finish({ points: [figures] }), fail)
