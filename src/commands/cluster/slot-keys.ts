// Counts and lists keys by slot. Keys of a slot that is still being imported, or was handed over, are left out.

import { SLOT_COUNT } from 'millrace-shared/hash-slot'
import { ReplyError } from '../../base/errors.js'
import type { Database } from '../../keyspace/keyspace.js'
import { NameList } from '../keys/name-list.js'
import type { Args } from '../table/args.js'
import type { Cluster } from '../table/cluster.js'
import type { CommandContext } from '../table/context.js'

function isSlot(slot: number): boolean {
  return slot >= 0 && slot < SLOT_COUNT
}

function keyCount(db: Database, { router }: Cluster, slot: number): number {
  return router.owns(slot) ? db.scanner.countInHashSlot(slot) : 0
}

/** A spare counts all its keys, so that an operator sees what it would lose by becoming a replica. */
export function visibleKeyCount(db: Database, cluster: Cluster | undefined): number {
  if (cluster === undefined || cluster.isSpare) return db.size
  let count = 0
  for (let slot = 0; slot < SLOT_COUNT; slot++) count += keyCount(db, cluster, slot)
  return count
}

export function replyKeyCount({ reply, db }: CommandContext, cluster: Cluster, args: Args): void {
  const slot = args.integer()
  if (!isSlot(slot)) throw new ReplyError('ERR Invalid slot')
  reply.integer(keyCount(db, cluster, slot))
}

export function replyKeys(ctx: CommandContext, cluster: Cluster, args: Args): void {
  const [slot, wanted] = [args.integer(), args.integer()]
  if (!isSlot(slot) || wanted < 0) throw new ReplyError('ERR Invalid slot or number of keys')
  let left = cluster.router.owns(slot) ? wanted : 0
  const names = new NameList()
  for (const { name } of ctx.db.scanner.keysInHashSlot(slot)) {
    if (left-- === 0) break
    names.add(name)
  }
  names.send(ctx)
}
