// The latest diagnoses of the groups that are worst off, in bounded memory.

import { worstFirst } from './diagnosis.js'
import type { Diagnosis } from './diagnosis.js'
import type { Observation } from './observation.js'

/** Long names count as several groups. */
const NAME_BYTES_PER_GROUP = 512
/** Evicting in batches spreads the cost of sorting. */
const SLACK = 1.2

export class HealthIndex {
  size = 0
  readonly #streams = new Map<string, Map<string, Diagnosis>>()
  readonly #capacity: number
  #weight = 0
  /** Ranks no higher than any member. A full index admits only groups that rank higher. */
  #threshold: Diagnosis | undefined

  constructor(capacity: number) {
    this.#capacity = capacity
  }

  get isFull(): boolean {
    return this.#weight >= this.#capacity
  }

  admits(level: number, score: number): boolean {
    const last = this.#threshold
    return !this.isFull || level > last!.level || (level === last!.level && score > last!.score)
  }

  groupsOf(db: number, key: string): ReadonlyMap<string, Diagnosis> | undefined {
    return this.#streams.get(`${db}:${key}`)
  }

  all(): Diagnosis[] {
    return Array.from(this.#streams.values().flatMap(groups => groups.values()))
  }

  put(diagnosis: Diagnosis): void {
    const { db, key, group } = diagnosis.observation
    const id = `${db}:${key}`
    const groups = this.#streams.get(id)
    const isNew = groups?.has(group) !== true
    if (this.#threshold === undefined || worstFirst(diagnosis, this.#threshold) >= 0) {
      if (isNew && this.isFull) return
      this.#threshold = diagnosis
    }
    this.#streams.set(id, (groups ?? new Map<string, Diagnosis>()).set(group, diagnosis))
    if (isNew) this.#account(key, group, 1)
    if (this.#weight > this.#capacity * SLACK) this.#evict()
  }

  delete(db: number, key: string, group: string): void {
    const groups = this.#streams.get(`${db}:${key}`)
    if (groups?.delete(group) !== true) return
    this.#account(key, group, -1)
    if (groups.size === 0) this.#streams.delete(`${db}:${key}`)
  }

  deleteWhere(isVoid: (group: Observation) => boolean): void {
    for (const { observation } of this.all()) {
      if (isVoid(observation)) this.delete(observation.db, observation.key, observation.group)
    }
  }

  #account(key: string, group: string, sign: 1 | -1): void {
    this.size += sign
    this.#weight += sign * (1 + Math.floor((key.length + group.length) / NAME_BYTES_PER_GROUP))
  }

  #evict(): void {
    const ranked = this.all().sort(worstFirst)
    while (this.#weight > this.#capacity) {
      const { db, key, group } = ranked.pop()!.observation
      this.delete(db, key, group)
    }
    this.#threshold = ranked.at(-1)
  }
}
