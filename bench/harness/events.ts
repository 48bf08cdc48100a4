// The JSON events that the benchmarks of long logs store.

import { randomInt, randomUUID } from 'node:crypto'

/** Events may repeat after this much, which is beyond every compression window. */
export const DISTINCT_BYTES = 32 * 2 ** 20
/** Where an event has its random ID. */
export const EVENT_ID = { from: 13, to: 49 }
const STATES = ['queued', 'picked', 'packed', 'dispatched', 'delivered', 'returned']

/** JSON with fixed names and varying values, cut to length. LZ4 shrinks a page of these to about a third. */
export function event(bytes: number): string {
  let text = `{"event_id":"${randomUUID()}","time":${Date.now() + randomInt(1e6)},"parcels":[`
  while (text.length < bytes) {
    const [status, depot] = [STATES[randomInt(STATES.length)], `depot-${randomInt(40)}`]
    const parcel = { parcel_number: randomInt(1e12), status, depot, weight_grams: randomInt(30_000) }
    text += `${JSON.stringify({ ...parcel, needs_signature: randomInt(4) === 0, postal_code: randomInt(1e5) })},`
  }
  return text.slice(0, bytes)
}
