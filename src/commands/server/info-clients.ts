// What INFO says about all clients together.

import type { Server } from '../table/server.js'

/** A client counts as active for this long after a command. */
const ACTIVE_MS = 512

export interface ClientCounts {
  connected: number
  active: number
  subscribers: number
  watching: number
  /** Blocked with a timeout. */
  timed: number
  /** Keys whose deletion would end a wait: those of XREADGROUP. */
  groupReadKeys: number
  inputBytesMax: number
  outputBytesMax: number
}

/** `timed` are blocked with a timeout. `groupReadKeys` are those whose deletion would end a wait: of XREADGROUP. */
export function clientCounts(server: Server): ClientCounts {
  const counts = { connected: 0, active: 0, subscribers: 0, watching: 0, timed: 0, inputBytesMax: 0, outputBytesMax: 0 }
  const keysByDatabase: Set<string>[] = []
  const activeSinceMs = server.clock.nowMs() - ACTIVE_MS
  for (const session of server.sessions()) {
    const { waiter } = session
    counts.connected++
    if (session.lastInteractionMs >= activeSinceMs) counts.active++
    if (session.subscriber) counts.subscribers++
    if (session.watchCount > 0) counts.watching++
    counts.inputBytesMax = Math.max(counts.inputBytesMax, session.queryBufferBytes)
    counts.outputBytesMax = Math.max(counts.outputBytesMax, session.outputBytes)
    if (waiter === undefined) continue
    if (waiter.wait.timeoutMs > 0) counts.timed++
    if (session.lastCommand !== 'xreadgroup') continue
    const keys = (keysByDatabase[waiter.database] ??= new Set())
    for (const key of waiter.wait.keys) keys.add(key)
  }
  return { ...counts, groupReadKeys: keysByDatabase.reduce((sum, keys) => sum + keys.size, 0) }
}
