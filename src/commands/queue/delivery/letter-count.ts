// How many of a group's dead letters wait, by the group's own counters. The counters do not see XDEL or a trim of the
// dead-letter stream, so the result is an upper bound for the letters that this group has written.

import type { GroupDelivery } from '../../../types/queue/delivery/group-delivery.js'
import type { PolicyOutcome } from './policy-outcome.js'

/** A value in the group's state: the letters removed by XDELLETTERS, minus redriven letters that it never wrote. */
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

/**
 * A recreated stream can redrive letters that its predecessor wrote. The offset absorbs that excess, so that the
 * group's later letters are still counted.
 */
export function countRedriven(outcome: PolicyOutcome, letters: number): void {
  const excess = letters - balanceOf(outcome.delivery)
  if (excess > 0) outcome.setValue(LETTERS_OFFSET, String(offsetOf(outcome.delivery) - excess))
  outcome.count('redriven', letters)
}

export function countDeleted(outcome: PolicyOutcome, letters: number): void {
  const counted = Math.min(letters, waitingLetters(outcome.delivery))
  if (counted > 0) outcome.setValue(LETTERS_OFFSET, String(offsetOf(outcome.delivery) + counted))
}
