// Sends the answers of several requests as one XMACK or XMNACK.

import { hashSlotOfBytes } from 'millrace-shared/hash-slot'
import type { Argument } from '../common/connection.js'
import { hasReport } from './consumer-commands.js'
import type { ConsumerCommands } from './consumer-commands.js'
import { grouped } from './delivery.js'
import type { Delivery } from './delivery.js'
import { REASON_MAX } from './error-texts.js'

/** Deliveries of one stream that one XACK or XNACK can serve. */
export type Alike = readonly Delivery[]

/** Keeps one command to a few milliseconds of the server. */
const REQUESTS_MAX = 64
const BACKOFF = -1

type Name = 'XMACK' | 'XMNACK'

/** Undefined for a request that must be sent alone. */
function commandFor(alike: Alike): Name | undefined {
  const [{ state, awaitsRetry, failure, report }] = alike
  if (report?.stack !== undefined || alike.some(({ mayMeetNext }) => mayMeetNext)) return undefined
  if (state === 'acking') return alike.some(hasReport) ? undefined : 'XMACK'
  // XNACK refuses a negative delay, which XMNACK could take for the backoff.
  return awaitsRetry && (failure!.options.delayMs ?? 0) >= 0 ? 'XMNACK' : undefined
}

/** Divides requests into the sets that one command can serve. */
export function combine(requests: readonly Alike[], isCluster: boolean): Alike[][] {
  const counts = new Map<string, number>()
  let singles = 0
  return grouped(requests, alike => {
    const [name, { key }] = [commandFor(alike), alike[0].stream]
    if (name === undefined) return String(singles++)
    const kind = isCluster ? `${name} ${hashSlotOfBytes(key, 0, key.length)}` : name
    const count = counts.get(kind) ?? 0
    counts.set(kind, count + 1)
    return `${kind} ${Math.floor(count / REQUESTS_MAX)}`
  })
}

/** Sends one set of combine(), once. */
export function sendCombined(
  { connection, group, consumer }: ConsumerCommands,
  requests: readonly Alike[],
): Promise<number> {
  const send = (name: Name, before: Argument[], [key, ...after]: Argument[]): Promise<number> =>
    connection.request(current => current.sendAround(name, before, key as Buffer, after))
  const words: Argument[] = []
  if (requests[0][0].state === 'nacking') {
    for (const [{ stream, id, number, failure }] of requests) {
      const { delayMs = BACKOFF, reason = '' } = failure!.options
      words.push(stream.key, id, number, Math.ceil(delayMs), reason.slice(0, REASON_MAX))
    }
    return send('XMNACK', [group, consumer], words)
  }
  words.push(...requests.map(([{ stream }]) => stream.key), group)
  for (const alike of requests) {
    words.push('IDS', alike.length)
    for (const { id } of alike) words.push(id)
  }
  return send('XMACK', [requests.length], words)
}
