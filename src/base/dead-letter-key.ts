// Where the dead letters of a prefix group go in a cluster. A letter is written together with its acknowledgement, so
// its stream must be in the slot of the entry's; one name therefore stands for a family of streams.

import { hashSlot, hashTag, SLOT_COUNT } from 'millrace-shared/hash-slot'

/** By slot: the lowest number that hashes to it. */
let slotTags: Uint32Array | undefined

/** What the names in the family of `target` begin with. One with a brace has chosen its slot itself, and has none. */
export function familyOf(target: string): string | undefined {
  return target.includes('{') ? undefined : `${target}:{`
}

/** All names are latin1, one character per byte. */
export function deadLetterKey(target: string, stream: string): string {
  const family = familyOf(target)
  return family === undefined ? target : `${family}${tagFor(stream)}}`
}

/** Whether deadLetterKey() may give `key` for some stream. */
export function isDeadLetterKey(target: string, key: string): boolean {
  const family = familyOf(target)
  return family === undefined ? key === target : key.startsWith(family) && key.endsWith('}')
}

/** Whether deadLetterKey() is in the stream's slot for every stream under `prefix`. */
export function isReachableFrom(prefix: string, target: string): boolean {
  return familyOf(target) !== undefined || (hashTag(prefix) !== undefined && hashSlot(prefix) === hashSlot(target))
}

function tagFor(stream: string): string {
  const hashed = hashTag(stream) ?? stream
  return hashed !== '' && !hashed.includes('}') ? hashed : String((slotTags ??= findSlotTags())[hashSlot(stream)])
}

function findSlotTags(): Uint32Array {
  const tags = new Uint32Array(SLOT_COUNT)
  for (let number = 1, left = SLOT_COUNT; left > 0; number++) {
    const slot = hashSlot(String(number))
    if (tags[slot] !== 0) continue
    tags[slot] = number
    left--
  }
  return tags
}
