// The registry of shards on a server.
//
// An epoch counts when it is on the disk: WAITAOF confirms it where the server has it, else the server must write its
// log with `appendfsync always`.

import type { Clock } from 'millrace-shared/clock'
import { Connection } from '../common/connection.js'
import type { RedisClient } from '../common/redis-client.js'
import { pairsOf } from '../common/replies.js'
import { checkServer, requireMillrace } from '../common/server-check.js'
import { formatSplit, parseBoundary, parseSplit, randomEpochId } from './boundary.js'
import type { EpochBoundary, EpochEvent, ShardSplitBoundary } from './boundary.js'
import type { LaneWatermark } from './lane.js'
import { CorruptWatermark, Fenced, Malformed, NotDrained, NotDurable } from './mailbox-error.js'
import { MailboxKeys } from './mailbox-keys.js'
import type { MailboxCall } from './mailbox-scripts.js'
import { logOffsetOf, mailboxSeq, parseSeq } from './mailbox-seq.js'
import type { MailboxSeq } from './mailbox-seq.js'
import { runScript, textOf } from './mailbox-scripts.js'
import { checkOptions } from './options.js'
import { laneNumber, offsetNumber, placeOf, RedisWatermarks } from './redis-watermarks.js'
import type { Ownership, RaiseOptions, ShardRegistry, ShardState, SplitRequest } from './shard-registry.js'
import { lowestOf } from './watermarks.js'

export interface RegistryOptions {
  readonly keys?: MailboxKeys
  readonly clock: Clock
  /** 'confirmed' (the default) waits for the disk; 'trusted' leaves it to the operator. */
  readonly durability?: 'confirmed' | 'trusted'
  /** How long dispatches of an earlier log are remembered after E3 and E4; 7 days. */
  readonly earlierDispatchesS?: number
  /** Whether the store is that of `millraceMailbox`. No other reads the periods of dispatch ids. */
  readonly usesCommands?: boolean
  /** A takeover stores it, so that the log refuses dispatches that have expired already. */
  readonly retentionS?: number
}

interface Raise {
  readonly mode: 'take' | 'raise' | 'fence'
  readonly kind: EpochEvent
  readonly owner?: string
  readonly expectedEpoch?: number
  readonly minEpoch?: number
  readonly split?: ShardSplitBoundary
}

const WEEK_S = 7 * 86_400
const CONFIRM_MS = 10_000

export class RedisRegistry implements ShardRegistry {
  readonly #connection: Connection
  readonly #keys: MailboxKeys
  readonly #options: RegistryOptions

  constructor(client: RedisClient, options: RegistryOptions) {
    this.#connection = Connection.borrow(client)
    this.#keys = options.keys ?? new MailboxKeys()
    this.#options = options
  }

  async takeOver(shard: number, owner: string, options: RaiseOptions = {}): Promise<Ownership> {
    if (owner === '') throw new Malformed('an owner needs a name')
    const [epoch, start] = await this.#raise(shard, { mode: 'take', kind: 'E1', owner, ...checkedRaise(options) })
    return { shard, epoch, owner, start }
  }

  async raise(shard: number, kind: Exclude<EpochEvent, 'E1'>, options: RaiseOptions = {}): Promise<number> {
    return (await this.#raise(shard, { mode: 'raise', kind, ...checkedRaise(options) }))[0]
  }

  async fence(shard: number, minEpoch?: number): Promise<number> {
    return (await this.#raise(shard, { mode: 'fence', kind: 'E1', minEpoch }))[0]
  }

  async split(request: SplitRequest, options: RaiseOptions = {}): Promise<ShardSplitBoundary> {
    const { oldShard, newShard, lanes, splitAtOffset } = checkedSplit(request)
    checkedRaise(options)
    const { epoch } = await this.state(oldShard)
    // Raising the new shard fences its owner, so a split that the old shard would refuse is refused first.
    if ((options.expectedEpoch ?? epoch) !== epoch) {
      throw new Fenced(`shard ${oldShard}: epoch ${options.expectedEpoch} is not the current one, which is ${epoch}`)
    }
    const watermarks = new RedisWatermarks(this.#connection.client, this.#keys)
    checkSplitOffset(request, epoch === 0 ? [] : (await watermarks.read(oldShard)).lanes)
    const newEpoch = await this.raise(newShard, 'E2')
    const splitAt = mailboxSeq(options.expectedEpoch ?? epoch, splitAtOffset)
    const atMs = Math.floor(this.#options.clock.nowMs())
    const split = { oldShard, newShard, lanes: [...lanes].sort((a, b) => a - b), splitAt, newEpoch, atMs }
    await this.#raise(oldShard, { mode: 'raise', kind: 'E2', expectedEpoch: options.expectedEpoch ?? epoch, split })
    return split
  }

  async state(shard: number): Promise<ShardState> {
    await this.#checkServer(shard)
    const [epoch, owner, waiting] = await this.#connection.text<(string | null)[]>(
      'HMGET',
      this.#keys.registry(shard),
      'epoch',
      'owner',
      'waiting',
    )
    return { shard, epoch: Number(epoch ?? 0), owner: owner ?? '', isWaiting: waiting === '1' }
  }

  async epochId(shard: number, epoch: number): Promise<string | undefined> {
    return (await this.#connection.text<string | null>('HGET', this.#keys.registry(shard), `id:${epoch}`)) ?? undefined
  }

  async noteRegression(shard: number): Promise<void> {
    // The caller's own work must go on, also without the right to count.
    await this.#connection.send('HINCRBY', this.#keys.registry(shard), 'regressions', 1).catch(() => undefined)
  }

  async boundaries(shard: number): Promise<readonly EpochBoundary[]> {
    // The ids come first: if a restore comes between the two reads, a later look at the id shows it.
    const fields = new Map(pairsOf(await this.#connection.text<string[]>('HGETALL', this.#keys.registry(shard))))
    const stored = await this.#connection.text<string[]>('HGETALL', this.#keys.boundaries(shard))
    return pairsOf(stored)
      .map(([epoch, words]) => ({ ...parseBoundary(shard, Number(epoch), words), id: fields.get(`id:${epoch}`) }))
      .sort((a, b) => a.epoch - b.epoch)
  }

  async splits(shard: number): Promise<readonly ShardSplitBoundary[]> {
    const stored = await this.#connection.text<string[]>('LRANGE', this.#keys.splits(shard), 0, -1)
    return stored.map(words => parseSplit(shard, words))
  }

  /** Every owner begins with a raise, and every reader with the shard's state. */
  #checkServer(shard: number): Promise<unknown> {
    const [connection, key] = [this.#connection, this.#keys.registry(shard)]
    return this.#options.usesCommands
      ? requireMillrace(connection, key, 'millraceMailbox', 1)
      : checkServer(connection, key)
  }

  async #raise(shard: number, raise: Raise): Promise<[number, MailboxSeq]> {
    const { mode, kind, owner = '', expectedEpoch, minEpoch, split } = raise
    const keys = this.#keys
    await this.#checkServer(shard)
    const call: MailboxCall = {
      script: 'raise_epoch',
      // A second try would be fenced by the first.
      atMostOnce: expectedEpoch !== undefined,
      keys: [
        keys.registry(shard),
        keys.boundaries(shard),
        keys.splits(shard),
        keys.watermarks(shard),
        keys.dispatches(shard),
        keys.earlierDispatches(shard),
      ],
      args: [
        mode,
        owner,
        kind,
        Math.floor(this.#options.clock.nowMs()),
        expectedEpoch ?? '',
        minEpoch ?? '',
        this.#options.earlierDispatchesS ?? WEEK_S,
        split ? logOffsetOf(split.splitAt) : '',
        split ? formatSplit(split) : '',
        kind === 'E3' || kind === 'E4' ? 1 : 0,
        this.#options.usesCommands === true ? 1 : 0,
        randomEpochId(),
        this.#options.retentionS ?? '',
      ],
    }
    const reply = (await runScript(this.#connection.client, call, placeOf(shard), CorruptWatermark)) as [number, Buffer]
    await this.#confirm(shard, reply[0])
    return [reply[0], parseSeq(textOf(reply[1]))]
  }

  async #confirm(shard: number, epoch: number): Promise<void> {
    if (this.#options.durability === 'trusted') return
    const connection = this.#connection
    const key = this.#keys.registry(shard)
    try {
      const [local] = await connection.textAt<number[]>(key, 'WAITAOF', 1, 0, connection.safeBlockMs(CONFIRM_MS))
      if (local === 1) return
    } catch (error) {
      if (!(error instanceof Error) || !/unknown command|appendonly is disabled/i.test(error.message)) throw error
      const policy = await connection.textAt<string[]>(key, 'CONFIG', 'GET', 'append*')
      const settings = new Map(pairsOf(policy))
      if (settings.get('appendonly') === 'yes' && settings.get('appendfsync') === 'always') return
    }
    throw new NotDurable(
      `shard ${shard}: epoch ${epoch} is not known to be on the disk; ` +
        'the server needs WAITAOF, or appendonly yes with appendfsync always',
    )
  }
}

export function checkedRaise(options: RaiseOptions): RaiseOptions {
  checkOptions(options, ['expectedEpoch'])
  if ('expectedEpoch' in options && !Number.isInteger(options.expectedEpoch)) {
    throw new Malformed(`expectedEpoch must be a whole number, not ${options.expectedEpoch}`)
  }
  return options
}

export function checkedSplit(request: SplitRequest): SplitRequest {
  checkOptions(request, ['oldShard', 'newShard', 'lanes', 'splitAtOffset'])
  const { oldShard, newShard, lanes, splitAtOffset } = request
  if (oldShard === newShard) throw new Malformed(`shard ${oldShard} cannot be split into itself`)
  if (!(lanes?.length > 0)) throw new Malformed('a split moves at least one lane')
  if (new Set(lanes.map(laneNumber)).size !== lanes.length) throw new Malformed('a lane is named twice')
  offsetNumber(splitAtOffset)
  return request
}

/** Cursors leave the old shard at the split: all below it must be there, and nothing of a moving lane above. */
export function checkSplitOffset(request: SplitRequest, watermarks: readonly (LaneWatermark | undefined)[]): void {
  const { oldShard, lanes, splitAtOffset } = request
  if ((lowestOf(watermarks) ?? -1) < splitAtOffset - 1) {
    throw new NotDrained(`shard ${oldShard}: a watermark is below the split at ${splitAtOffset}`)
  }
  const highest = Math.max(...lanes.map(lane => watermarks[lane]?.w ?? -1))
  if (highest >= splitAtOffset) {
    throw new Malformed(
      `shard ${oldShard}: offset ${highest} is materialized; split at ${highest + 1}, not ${splitAtOffset}`,
    )
  }
}
