// What the sections of one INFO share, so that it is read once.

import { sampleMemory } from './memory-figures.js'
import type { Server } from '../table/server.js'

/** Redis samples such figures ten times a second as well. */
const SAMPLE_US = 100_000

type Sampler<T> = (server: Server) => T

interface Sample {
  readonly atUs: number
  readonly value: unknown
}

const samples = new WeakMap<Server, Map<Sampler<unknown>, Sample>>()

export class Readings {
  /** Values that other parts of the server give for single fields. */
  readonly corrections: ReadonlyMap<string, string | number>
  /** When the oldest of these readings becomes too old for a bare INFO, on the monotonic clock. */
  validUntilUs: number
  readonly #server: Server
  readonly #isBare: boolean
  /** The time of all samples taken now, so that they expire together. */
  readonly #nowUs: number
  #store: Record<string, number> | undefined = undefined

  /** @param isBare it names no section, as the INFO that clients send whenever they connect */
  constructor(server: Server, isBare: boolean) {
    this.#server = server
    this.#isBare = isBare
    this.#nowUs = server.clock.monotonicUs()
    this.validUntilUs = this.#nowUs + SAMPLE_US
    const measureClients = this.#reusable(sampleMemory) === undefined
    this.corrections = server.infoFields?.(measureClients) ?? new Map()
  }

  get store(): Readonly<Record<string, number>> {
    return (this.#store ??= this.#server.durability.figures())
  }

  /** A costly measurement. A bare INFO takes the last one if that is recent. */
  sampled<T>(sample: Sampler<T>): T {
    const server = this.#server
    const last = this.#reusable(sample)
    if (last !== undefined) {
      this.validUntilUs = Math.min(this.validUntilUs, last.atUs + SAMPLE_US)
      return last.value as T
    }
    const value = sample(server)
    samples.getOrInsert(server, new Map()).set(sample, { atUs: this.#nowUs, value })
    return value
  }

  #reusable(sample: Sampler<unknown>): Sample | undefined {
    const last = samples.get(this.#server)?.get(sample)
    return this.#isBare && last !== undefined && this.#nowUs - last.atUs < SAMPLE_US ? last : undefined
  }
}
