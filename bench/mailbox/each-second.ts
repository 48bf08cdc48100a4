// The latency and the costs of each second of a run at a fixed rate, which show what its slow seconds share.

import { percentiles } from '../harness/figures.js'
import { table } from '../harness/output.js'
import type { Peer } from '../harness/peer.js'
import { mainThreadSeconds, ownCpuSeconds, stolenSeconds } from '../harness/processes.js'

/** Totals so far, in seconds and bytes. */
type Reading = Record<'at' | 'server' | 'main' | 'runnable' | 'client' | 'stolen' | 'writtenBytes', number>

const HEAD = [
  'second',
  'p50 ms',
  'p99 ms',
  'server CPU',
  'main thread',
  'waiting for a core',
  'client CPU',
  'stolen',
  'written MiB',
]

export class EachSecond {
  readonly #peer: Peer
  readonly #readings: Reading[] = []
  #startMs = 0
  #timer: NodeJS.Timeout | undefined

  constructor(peer: Peer) {
    this.#peer = peer
  }

  start(): void {
    this.#startMs = performance.now()
    this.#read()
  }

  stop(): void {
    clearTimeout(this.#timer)
    this.#readings.push(this.#reading())
  }

  /** @param latenciesMs in the order in which the messages were due, `rate` in each second */
  table(latenciesMs: Float64Array, rate: number): string {
    const seconds = Math.min(Math.ceil(latenciesMs.length / rate), this.#readings.length - 1)
    const rows = Array.from({ length: seconds }, (_, second) => {
      const [from, to] = this.#readings.slice(second, second + 2)
      const { p50Ms, p99Ms } = percentiles(latenciesMs.subarray(second * rate, (second + 1) * rate))
      const shares = (['server', 'main', 'runnable', 'client', 'stolen'] as const).map(
        name => `${Math.round((100 * (to[name] - from[name])) / (to.at - from.at))} %`,
      )
      const writtenMib = (to.writtenBytes - from.writtenBytes) / 2 ** 20
      return [second + 1, p50Ms.toFixed(1), p99Ms.toFixed(1), ...shares, writtenMib.toFixed(1)]
    })
    return table(HEAD, rows)
  }

  #read(): void {
    this.#readings.push(this.#reading())
    const nextMs = this.#startMs + 1000 * this.#readings.length
    this.#timer = setTimeout(() => this.#read(), Math.max(nextMs - performance.now(), 0)).unref()
  }

  #reading(): Reading {
    const peer = this.#peer
    const { running: main, runnable } = mainThreadSeconds(peer.pid)
    const [server, client, stolen] = [peer.cpuSeconds(), ownCpuSeconds(), stolenSeconds()]
    return { at: performance.now() / 1000, server, main, runnable, client, stolen, writtenBytes: peer.writtenBytes() }
  }
}
