// Whether what the page shows is current. Every query reports here while it fails, and a heartbeat
// that needs no login or permission covers the time between queries.

import type { Health } from '../../src/http/api.js'
import { ApiError, request } from './client.js'
import { Store } from './store.js'

const BEAT_MS = 1000
/** Together with BEAT_MS, the longest time for which old data can pass as current. */
const BEAT_TIMEOUT_MS = 3000
/** In these states the server answers no query. */
const SILENT: readonly Health['state'][] = ['busy', 'recovering', 'stopping']

export interface Outage {
  readonly error: Error
  /** By the browser's clock. */
  readonly sinceMs: number
}

/** Undefined while the page is current. */
export const outage = new Store<Outage | undefined>(undefined)
/** As of the last heartbeat that was answered. */
export const serverHealth = new Store<Health | undefined>(undefined)

const troubles = new Map<object, Outage>()

/** @param error undefined if the source is current again, or gone */
export function reportTrouble(source: object, error: Error | undefined): void {
  if (error === undefined) troubles.delete(source)
  else troubles.set(source, { error, sinceMs: troubles.get(source)?.sinceMs ?? Date.now() })
  const [first] = troubles.values()
  outage.set(first && { error: (troubles.get(serverHealth) ?? first).error, sinceMs: first.sinceMs })
}

/**
 * Returns a function that stops it.
 * @param isHost its state is that of its worst shard, while the others answer
 * @param onRestart called when the server answers again after it has refused connections
 */
export function startHeartbeat(isHost: boolean, onRestart: () => void): () => void {
  let timer: ReturnType<typeof setTimeout>
  let [isStopped, mayHaveRestarted, wasSilent] = [false, false, false]
  const beat = async (): Promise<void> => {
    const signal = AbortSignal.timeout(BEAT_TIMEOUT_MS)
    const health = await request<Health>('/healthz', { signal }).catch((error: Error) => error)
    if (isStopped) return
    timer = setTimeout(beat, BEAT_MS)
    if (health instanceof Error) {
      mayHaveRestarted ||= !signal.aborted
      return reportTrouble(serverHealth, health)
    }
    const isSilent = !isHost && SILENT.includes(health.state)
    // One short pause is no outage.
    if (!isSilent || wasSilent) {
      serverHealth.set(health)
      reportTrouble(serverHealth, isSilent ? new ApiError('unavailable', health.message) : undefined)
    }
    wasSilent = isSilent
    if (isSilent || !mayHaveRestarted) return
    mayHaveRestarted = false
    onRestart()
  }
  void beat()
  return () => {
    isStopped = true
    clearTimeout(timer)
    reportTrouble(serverHealth, undefined)
  }
}
