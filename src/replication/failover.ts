// FAILOVER: pauses writes until a replica has everything, then follows that replica and asks it to promote itself.

import { assert } from '../base/assert.js'
import { ReplyError } from '../base/errors.js'
import type { Address, FailoverRequest } from '../commands/table/replication.js'
import type { Deadline } from '../exec/scheduler/deadlines.js'
import type { ReplicationParts } from './parts.js'
import type { Replicas } from './replicas.js'
import type { Sender } from './sender.js'

export interface FailoverHost {
  /** Follows `target` and calls `settled` with the outcome of the first PSYNC. */
  handOver(target: Address, settled: (failure?: string) => void): void
  promote(): void
}

export class Failover {
  state: 'no-failover' | 'waiting-for-sync' | 'failover-in-progress' = 'no-failover'
  readonly #parts: ReplicationParts
  readonly #replicas: Replicas
  readonly #host: FailoverHost
  #target: Address | undefined
  #deadline: Deadline | undefined

  constructor(parts: ReplicationParts, replicas: Replicas, host: FailoverHost) {
    this.#parts = parts
    this.#replicas = replicas
    this.#host = host
  }

  get active(): boolean {
    return this.state !== 'no-failover'
  }

  /** @throws ReplyError */
  begin({ target, timeoutMs, force }: FailoverRequest, isReplica: boolean): void {
    const { executor, log } = this.#parts
    const { senders } = this.#replicas
    if (this.active) throw new ReplyError('ERR FAILOVER already in progress.')
    if (isReplica) throw new ReplyError('ERR FAILOVER is not valid when server is a replica.')
    if (senders.length === 0) throw new ReplyError('ERR FAILOVER requires connected replicas.')
    if (force && (target === undefined || timeoutMs === undefined)) {
      throw new ReplyError('ERR FAILOVER with force option requires both a timeout and target HOST and IP.')
    }
    this.#target = target
    if (target !== undefined) {
      const sender = senders.findLast(one => this.#isCandidate(one))
      if (sender === undefined) throw new ReplyError('ERR FAILOVER target HOST and PORT is not a replica.')
      if (sender.state !== 'online') throw new ReplyError('ERR FAILOVER target replica is not online.')
    }
    log.notice(`FAILOVER requested to ${target === undefined ? 'any replica' : `${target.host}:${target.port}`}`)
    assert(this.#deadline === undefined, 'the last failover has cancelled its deadline')
    this.state = 'waiting-for-sync'
    executor.pause.failingOver = true
    this.#replicas.requestAcknowledgements()
    if (timeoutMs === undefined) return
    this.#deadline = executor.deadlines.add(timeoutMs, () => {
      if (this.state !== 'waiting-for-sync') return
      if (!force) return this.end('no replica caught up in time')
      log.warning('FAILOVER FORCE: time out exceeded, failing over. Writes that the replica lacks are lost.')
      this.#handOver(target!)
    })
  }

  /** Between commands, after an acknowledgement. */
  check(): void {
    if (this.state !== 'waiting-for-sync') return
    const ready = this.#replicas.having(this.#replicas.offsets).find(sender => this.#isCandidate(sender))
    if (ready !== undefined) this.#handOver({ host: ready.host, port: ready.port })
  }

  /** After a failure this server is the primary again. */
  end(failure?: string): void {
    if (!this.active) return
    const { executor, log } = this.#parts
    executor.deadlines.cancel(this.#deadline)
    this.#deadline = undefined
    if (failure !== undefined) {
      log.warning(`FAILOVER aborted: ${failure}`)
      if (this.state === 'failover-in-progress') this.#host.promote()
    }
    this.state = 'no-failover'
    executor.pause.failingOver = false
  }

  #isCandidate({ host, port }: Sender): boolean {
    const target = this.#target
    return target === undefined || (target.port === port && target.host.toLowerCase() === host.toLowerCase())
  }

  #handOver(target: Address): void {
    assert(this.state === 'waiting-for-sync', 'a failover hands over once, after it has paused writes')
    this.state = 'failover-in-progress'
    this.#host.handOver(target, failure => this.end(failure))
  }
}
