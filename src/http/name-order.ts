// The order of a list of streams by name, and how its parts are merged. The console's code uses it too.
// Keys are stored in no order, so one page takes a scan of all of them. Each part of that scan has a page of its own.

import type { Name, Page, StreamSummary } from './api.js'

/** Sorts as text, and is the cursor behind that stream. An exact match comes first. */
export function placeOf(stream: Name, search: Name | undefined): string {
  return stream === search ? '-' : `.${stream}`
}

export function mergeByName(parts: readonly Page<StreamSummary>[], count: number, search?: Name): Page<StreamSummary> {
  // No part tells what follows its own page.
  const end = parts
    .flatMap(({ next }) => next ?? [])
    .sort()
    .at(0)
  const byPlace = new Map(parts.flatMap(({ items }) => items.map(item => [placeOf(item.stream, search), item])))
  const places = [...byPlace.keys()].filter(place => end === undefined || place <= end).sort()
  const items = places.slice(0, count).map(place => byPlace.get(place)!)
  return { items, next: places.length > count ? places[count - 1] : (end ?? null) }
}
