// JSON events that compress as real ones do: to about a third with LZ4, and a fifth with zstd.

import type { Seeded } from './seeded.js'

const STATES = ['queued', 'picked', 'packed', 'dispatched', 'delivered', 'returned']

/** It has no space or quote, so it fits an inline command. */
export function eventOf(random: Seeded, bytes: number): string {
  let text = `{event_id:${random.bytes(16).toString('hex')},parcels:[`
  while (text.length < bytes) {
    text += `{parcel_number:${random.below(1e9)},status:${random.pick(STATES)},depot:depot-${random.below(40)},`
    text += `weight_grams:${random.below(30_000)},needs_signature:${random.chance(0.25)}},`
  }
  return text.slice(0, bytes)
}

/** Commands that add the entries `from`-0 and up. */
export function addsOf(random: Seeded, key: string, count: number, from = 1): string[] {
  return Array.from({ length: count }, (_, i) => `XADD ${key} ${from + i}-0 event ${eventOf(random, 1000)}`)
}
