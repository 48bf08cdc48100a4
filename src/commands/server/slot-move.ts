// SLOTMOVE: the link between two shards during a slot move, and the move's progress.

import { awaited } from '../../base/steps.js'
import { ReplyError, replyErrors } from '../../base/errors.js'
import { decodeCatalog } from '../../types/queue/prefix/catalog.js'
import type { Catalog } from '../../types/queue/prefix/catalog.js'
import type { Args } from '../table/args.js'
import type { Cluster } from '../table/cluster.js'
import { SLOT_MOVE_VERSION } from '../table/slot-moves.js'
import type { SlotMoves } from '../table/slot-moves.js'
import { defineCommand, Flag } from '../table/spec.js'

type Step = (moves: SlotMoves, client: number, cluster: Cluster) => Promise<unknown>

/** @throws ReplyError */
function takeCatalog(a: Args): Catalog {
  const text = a.bytes().toString()
  try {
    return decodeCatalog(text)
  } catch (error) {
    throw new ReplyError(`ERR ${(error as Error).message}`)
  }
}

function parseStep(a: Args): Step {
  if (a.take('SYNC')) return (moves, client) => moves.sync(client)
  if (a.take('REFRESH')) return moves => moves.refresh()
  if (a.take('PREFIXES')) {
    const [nodeId, catalog] = [a.text(), takeCatalog(a)]
    return (_moves, _client, cluster) => cluster.prefixes.accept(nodeId, catalog)
  }
  if (a.take('DATA')) {
    const chunk = a.bytes()
    return (moves, client) => moves.data(client, chunk)
  }
  if (!a.take('BEGIN')) throw new ReplyError(replyErrors.syntax)
  if (a.integer() !== SLOT_MOVE_VERSION) throw new ReplyError('ERR unsupported version of the slot move protocol')
  const revision = a.integer()
  return (moves, client) => moves.begin(client, revision)
}

export const slotmove = defineCommand<Step | 'status'>({
  name: 'slotmove',
  arity: -2,
  flags: Flag.Admin | Flag.NoScript | Flag.NoMulti | Flag.Stale | Flag.SkipSlowlog,
  group: 'cluster',
  since: '8.8.0',
  summary: 'Shows the progress of a slot move. The other forms are internal to the cluster.',
  complexity: 'O(1) for STATUS',
  syntax: '<STATUS | BEGIN version revision | DATA chunk | SYNC | REFRESH | PREFIXES node-id definitions>',
  parse(a) {
    const step = a.take('STATUS') ? 'status' : parseStep(a)
    a.end()
    return step
  },
  *run({ server, session, reply }, step) {
    const moves = server.slotMoves
    if (moves === undefined) throw new ReplyError('ERR This instance has cluster support disabled')
    if (step !== 'status') {
      yield* awaited(step(moves, session.id, server.cluster!))
      return reply.ok()
    }
    const fields = Object.entries(moves.status())
    reply.map(fields.length)
    for (const value of fields.flat()) {
      if (typeof value === 'number') reply.integer(value)
      else reply.bulk(Buffer.from(value))
    }
  },
})
