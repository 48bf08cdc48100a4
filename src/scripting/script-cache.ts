// Compiled scripts by source and by digest. As in Redis 8, scripts that came by EVAL are evicted, least recently used
// first; those of SCRIPT LOAD stay until SCRIPT FLUSH.

import { DigestMap } from './digest-map.js'

export const EVAL_SCRIPTS_MAX = 500

export interface CachedScript {
  readonly kind: 'script'
  /** SHA-1 digest in lower-case hexadecimal. */
  readonly name: string
  readonly reference: number
  /** Undefined without a shebang. */
  readonly flags: number | undefined
  readonly source: string
  lastUse: number
}

export class ScriptCache {
  readonly byDigest = new DigestMap<CachedScript>()
  readonly bySource = new Map<string, CachedScript>()
  readonly #evictable = new Set<CachedScript>()
  #uses = 0

  /** Returns the script that was evicted to make room, which the caller must release. */
  add(script: CachedScript, evictable: boolean): CachedScript | undefined {
    const evicted = evictable && this.#evictable.size >= EVAL_SCRIPTS_MAX ? this.#evict() : undefined
    this.byDigest.set(script.name, script)
    this.bySource.set(script.source, script)
    if (evictable) this.#evictable.add(script)
    return evicted
  }

  /** A counter keeps each run cheap; the search is left to eviction, which follows a compilation anyway. */
  markUsed(script: CachedScript): void {
    script.lastUse = ++this.#uses
  }

  pin(script: CachedScript): void {
    this.#evictable.delete(script)
  }

  clear(): void {
    this.byDigest.clear()
    this.bySource.clear()
    this.#evictable.clear()
  }

  #evict(): CachedScript {
    let [oldest] = this.#evictable
    for (const script of this.#evictable) if (script.lastUse < oldest.lastUse) oldest = script
    this.#evictable.delete(oldest)
    this.byDigest.delete(oldest.name)
    this.bySource.delete(oldest.source)
    return oldest
  }
}
