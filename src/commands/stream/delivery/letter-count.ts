// How many of a group's dead letters wait, by the group's own counters. The counters do not see XDEL or a trim of the
// dead-letter stream, so the result is an upper bound for the letters that this group has written.

import type { GroupDelivery } from '../../../types/stream/delivery/group-delivery.js'
import type { PolicyOutcome } from './policy-outcome.js'

/** In the state: the letters that XDELLETTERS has removed, less the redriven ones that the group did not write. */
const LETTERS_OFFSET = 'letters-offset'

function offsetOf({ record }: GroupDelivery): number {
  return Number(record.value(LETTERS_OFFSET)) || 0
}

function balanceOf(delivery: GroupDelivery): number {
  return delivery.record.counter('dead-lettered') - delivery.record.counter('redriven') - offsetOf(delivery)
}

export function waitingLetters(delivery: GroupDelivery | undefined): number {
  return delivery === undefined ? 0 : Math.max(balanceOf(delivery), 0)
}

/** A stream that was created again takes back letters of its predecessor, which must not hide its later ones. */
export function countRedriven(outcome: PolicyOutcome, letters: number): void {
  const excess = letters - balanceOf(outcome.delivery)
  if (excess > 0) outcome.setValue(LETTERS_OFFSET, String(offsetOf(outcome.delivery) - excess))
  outcome.count('redriven', letters)
}

export function countDeleted(outcome: PolicyOutcome, letters: number): void {
  const counted = Math.min(letters, waitingLetters(outcome.delivery))
  if (counted > 0) outcome.setValue(LETTERS_OFFSET, String(offsetOf(outcome.delivery) + counted))
}
