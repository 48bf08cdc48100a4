// What users were denied, newest first, as ACL LOG shows it. The same denial again within a minute is counted instead
// of told twice. Nothing of it is durable.

export type AclContext = 'toplevel' | 'multi' | 'lua'

export interface AclLogEntry {
  readonly reason: 'command' | 'key' | 'channel' | 'auth' | 'tls-cert'
  readonly context: AclContext
  /** The command, key or channel; for 'auth' the command that gave the password. */
  readonly object: string
  readonly username: string
  /** The line of CLIENT LIST at the last time. */
  readonly clientInfo: string
  /** Unix ms of the last time. */
  readonly atMs: number
}

const SAME_WITHIN_MS = 60_000
/** So many of the newest are looked through for the same denial. */
const COMPARED_MAX = 10

/** A denial and how often it came; `id` and `createdMs` are those of the first time. */
export interface CountedDenial {
  readonly entry: AclLogEntry
  readonly count: number
  readonly id: number
  readonly createdMs: number
}

export class AclLog {
  /** For INFO. ACL LOG RESET leaves them alone. */
  denials = noDenials()
  /** Newest first. */
  #entries: CountedDenial[] = []
  #nextId = 0
  readonly #lengthMax: () => number

  constructor(lengthMax: () => number) {
    this.#lengthMax = lengthMax
  }

  get entries(): readonly CountedDenial[] {
    return this.#entries
  }

  add(entry: AclLogEntry): void {
    this.denials[entry.reason]++
    const same = this.#entries.slice(0, COMPARED_MAX).findIndex(each => isSame(each.entry, entry))
    const before = same < 0 ? undefined : this.#entries.splice(same, 1)[0]
    if (before === undefined) this.#entries.unshift({ entry, count: 1, id: this.#nextId++, createdMs: entry.atMs })
    else this.#entries.unshift({ ...before, entry, count: before.count + 1 })
    const max = this.#lengthMax()
    if (this.#entries.length > max) this.#entries.length = max
  }

  reset(): void {
    this.#entries = []
  }

  resetStats(): void {
    this.denials = noDenials()
  }
}

function noDenials(): Record<AclLogEntry['reason'], number> {
  return { command: 0, key: 0, channel: 0, auth: 0, 'tls-cert': 0 }
}

function isSame(a: AclLogEntry, b: AclLogEntry): boolean {
  return (
    a.reason === b.reason &&
    a.context === b.context &&
    a.object === b.object &&
    a.username === b.username &&
    Math.abs(b.atMs - a.atMs) <= SAME_WITHIN_MS
  )
}
