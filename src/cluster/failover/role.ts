// What a node does during one epoch of its shard, as the agent and the reply gate see it.

import type { ConfigValues } from '../../config/config.js'
import type { ShardRecord } from '../records.js'
import { nodeTimeoutMs } from '../settings.js'

/** Commands that use data run, are postponed, or get the role's refusals. */
export type Availability = 'up' | 'waiting' | 'down'

export interface Role {
  readonly availability: Availability
  readonly readRefusal: string | undefined
  readonly writeRefusal: string | undefined
  /** Replaces replies that cannot be confirmed, if their commands are known to have changed no data. */
  readonly abortError?: string
  /** For how long the node has been without a primary, beyond what it tolerates; negative until then. */
  readonly suspectedMs: number
  /** The node has followed its primary in this epoch, and the primary now refuses its connections. */
  readonly isRefused?: boolean
  /** The journal has records that some member of the in-sync set may lack. */
  readonly hasUnconfirmed: boolean
  /** Replies with tickets up to this one may leave. */
  readonly confirmedTicket: number
  /** For the replies written so far. Tickets do not decrease. */
  takeTicket(): number
  beforeCommit?(): void
  afterCommit?(): void
  /** Time is counted in these steps, so a process that was suspended does not blame its peers. */
  elapse(ms: number): void
  /** The shard record that the node should try to commit now, if any. */
  propose?(): ShardRecord | undefined
}

/** A node in no shard: it holds no slot, and its data is its own. */
export const SPARE: Role = {
  availability: 'up',
  readRefusal: undefined,
  writeRefusal: undefined,
  suspectedMs: -1,
  hasUnconfirmed: false,
  confirmedTicket: 0,
  takeTicket: () => 0,
  elapse: () => undefined,
}

/** A node that is neither primary nor replica yet. Commands wait for the node timeout and are then refused. */
export class Pending implements Role {
  readonly hasUnconfirmed = false
  readonly confirmedTicket = 0
  #elapsedMs = 0

  constructor(
    readonly values: ConfigValues,
    readonly reason: string,
    readonly needsElection = false,
  ) {}

  get availability(): Availability {
    return this.#elapsedMs < nodeTimeoutMs(this.values) ? 'waiting' : 'down'
  }

  get readRefusal(): string | undefined {
    return this.availability === 'down' ? `CLUSTERDOWN ${this.reason}` : undefined
  }

  get writeRefusal(): string | undefined {
    return this.readRefusal
  }

  get suspectedMs(): number {
    return this.needsElection ? this.#elapsedMs : -1
  }

  takeTicket(): number {
    return 1
  }

  elapse(ms: number): void {
    this.#elapsedMs += ms
  }
}
