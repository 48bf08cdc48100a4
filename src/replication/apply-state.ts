// What a replica must know besides the data to apply the next record. A primary repeats its write settings after its
// own snapshot points, but a replica's lie elsewhere, so a replica stores them in each checkpoint.

import { CorruptionError } from '../base/errors.js'
import { journaledLimits, NODE_LIMITS_COMMAND } from '../commands/stream/write/node-limits.js'
import { UPSTREAM_COMMAND } from '../commands/table/replication.js'
import type { RedisPosition } from '../commands/table/replication.js'
import type { WriteSettings } from '../commands/table/settings.js'
import type { StagedArguments } from '../exec/staged-arguments.js'
import type { Replay } from '../recovery/replay.js'
import { parseOne } from '../resp/request-parser.js'
import { Request, requestOf } from '../resp/request.js'
import type { ExtraRow } from '../storage/checkpoint/checkpoint.js'
import { Table } from '../storage/row.js'
import type { Store } from '../storage/store.js'

const ROW_KEY = Buffer.from('replication')

export function settingsEffect(settings: WriteSettings): Request {
  return requestOf([NODE_LIMITS_COMMAND, ...journaledLimits(settings)])
}

export function upstreamEffect({ id, offset, database }: RedisPosition, sequence: number): Request {
  return requestOf([UPSTREAM_COMMAND, sequence, id, offset, database])
}

export class ApplyState {
  /** As of the last record that was replayed or applied. */
  carried!: { settings: WriteSettings; readonly staged: StagedArguments }
  /** Valid while `sequence` is the journal's last record. */
  upstream: { readonly position: RedisPosition; readonly sequence: number } | undefined
  /** The directory has been a replica's. */
  inUse = false

  /** Before the journal is replayed. @throws CorruptionError */
  restore(store: Store, replay: Replay): void {
    const row = store.read(Table.Server, ROW_KEY) ?? Buffer.alloc(0)
    this.carried = replay
    this.upstream = undefined
    this.inUse ||= row.length > 0 || store.backlog.enabled
    for (let at = 0; at < row.length;) {
      const end = parseOne(row, at, new Request())
      if (end < 0) throw new CorruptionError('The row "replication" of table meta is malformed.')
      replay.run({ sequence: 0, nowMs: 0, effects: [{ database: 0, bytes: row.subarray(at, end) }] })
      at = end
    }
  }

  /** After the replay, which refers to the journal's files. Only a replica can still need staged arguments. */
  recovered(isReplica: boolean): void {
    const { settings, staged } = this.carried
    this.carried = { settings, staged }
    if (!isReplica) for (const id of staged.ids) staged.discard(id)
  }

  /** For a checkpoint of the present state. */
  rows(): ExtraRow[] {
    if (!this.inUse) return []
    const effects = [settingsEffect(this.carried.settings)]
    if (this.upstream !== undefined) effects.push(upstreamEffect(this.upstream.position, this.upstream.sequence))
    return [{ table: Table.Server, key: ROW_KEY, value: Buffer.concat(effects.map(({ buffer }) => buffer)) }]
  }
}
