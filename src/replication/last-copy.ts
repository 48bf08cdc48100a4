// Keeps a full sync from replacing data that the primary lacks, since the replica may hold the last copy of it.

import { queuesOf } from '../commands/queue/queues-of.js'
import type { RedisPosition } from '../commands/table/replication.js'
import type { Keyspace } from '../keyspace/keyspace.js'
import { JournalReceiver } from './journal-receiver.js'
import type { LinkSocket } from './link-socket.js'
import type { ReplicationParts } from './parts.js'
import type { Receiver } from './receiver.js'

const INFO_BYTES_MAX = 1 << 20

/** The primary may lack data that the replica has. */
export class LastCopyError extends Error {}

/**
 * Call before PSYNC. A Millrace primary is asked to refuse that command if its journal lacks the replica's last record.
 * Resolves with a test of any other reply, which says whether a full sync would lose nothing.
 * @param wasUp the link has been up, so no client has written since the last command of a Redis primary
 */
export async function checkPrimary(
  { config, dataset, executor }: ReplicationParts,
  socket: LinkSocket,
  receiver: Receiver,
  wasUp: boolean,
): Promise<(reply: string) => boolean> {
  if (isEmpty(executor.keyspace)) return () => true
  // What clients write to a replica is not meant to last, and hides how far it had followed.
  const isWritable = !config.values.replicaReadOnly
  const { upstream } = dataset.applyState
  const isCurrent =
    isWritable ||
    (wasUp && !(receiver instanceof JournalReceiver)) ||
    upstream?.sequence === dataset.store.sink.journal.nextSequence - 1
  const position = isCurrent ? upstream?.position : undefined
  // This also covers a Millrace server between Redis and the replica, whose journal starts anew at each full sync.
  if (position !== undefined && includes(await replicationInfo(socket), position)) return () => true
  if (receiver instanceof JournalReceiver) {
    const { id, sequence } = receiver.position
    const reply = await socket.call(['REPLCONF', 'requires', `${id}/${isWritable ? 0 : sequence}`])
    return () => reply === '+OK'
  }
  return reply => {
    const [, id, offset] = reply.split(' ')
    return position !== undefined && includes({ master_replid: id, master_repl_offset: offset }, position)
  }
}

function isEmpty(keyspace: Keyspace): boolean {
  const hasKeys = [...keyspace.allDatabases()].some(db => db.size > 0)
  return !hasKeys && keyspace.libraries.codes.size === 0 && queuesOf(keyspace).prefixes.spaces.size === 0
}

/** Redis keeps its former replication id, with the offset at which it ended, after a promotion or a restart. */
function includes(info: Record<string, string>, { id, offset }: RedisPosition): boolean {
  if (info.master_replid === id) return offset <= Number(info.master_repl_offset)
  return info.master_replid2 === id && offset < Number(info.second_repl_offset)
}

/** Empty if masteruser may not run INFO. */
async function replicationInfo(socket: LinkSocket): Promise<Record<string, string>> {
  const length = Number(/^\$(\d+)$/.exec(await socket.call(['INFO', 'replication']))?.[1])
  if (!(length <= INFO_BYTES_MAX)) return {}
  const text = (await socket.bytes(length + 2)).latin1Slice()
  return Object.fromEntries(Array.from(text.matchAll(/^(\w+):(.*)/gm), ([, name, value]) => [name, value]))
}
