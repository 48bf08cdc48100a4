// The options that select the dead letters of a redrive. A letter must match every option that is given.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { formatId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { fieldOf, sliceOfEntry } from '../../../types/queue/delivery/entry-fields.js'
import type { GroupPolicy } from '../../../types/queue/delivery/group-policy.js'
import { ascending } from '../../../types/stream/stream-api.js'
import type { Args } from '../../table/args.js'
import { takeName } from '../policy/group-options.js'
import { idsOfBlock, takeIdBlock } from '../../stream/write/reference-policy.js'
import type { Original } from './dead-letters.js'

const IDS_MAX = 10_000
const BAD_COUNT = 'ERR COUNT must be a positive integer'
export const TENANT_NEEDS_FAIRBY = 'ERR TENANT needs a group with FAIRBY'

export interface LetterSelection {
  count: number
  /** A value of the FAIRBY field, as latin1. */
  tenant?: string
  /** The IDs of the original entries, as text. */
  ids?: ReadonlySet<string>
  /** The IDs of the letters themselves, ascending. */
  letterIds?: readonly StreamId[]
  /** Leaves out a letter whose job ID has passed to another job. */
  skipsReusedIds?: true
}

/** Takes the list that follows `keyword`. The result is ascending, with each ID once. @throws ReplyError */
export function takeIdList(a: Args, keyword: string): readonly StreamId[] {
  const notPositive = `ERR ${keyword} needs a number from 1 to ${IDS_MAX}, and that many IDs`
  if (a.remaining === 0) throw new ReplyError(notPositive)
  return ascending(idsOfBlock(a, takeIdBlock(a, { notPositive, mismatch: notPositive }, IDS_MAX)))
}

/**
 * Takes all remaining arguments.
 * @param hasOneSource whether all letters are in one stream, which LETTERS and NX require
 * @throws ReplyError
 */
export function takeSelection(a: Args, hasOneSource: boolean): LetterSelection {
  const selection: Partial<LetterSelection> = {}
  while (a.remaining > 0) {
    if (selection.count === undefined && a.take('COUNT')) {
      selection.count = a.integerIn(1, Infinity, BAD_COUNT)
    } else if (selection.tenant === undefined && a.take('TENANT')) {
      if (a.remaining === 0) throw new ReplyError(replyErrors.syntax)
      selection.tenant = takeName(a, 'TENANT')
    } else if (selection.ids === undefined && a.take('IDS')) {
      selection.ids = new Set(takeIdList(a, 'IDS').map(formatId))
    } else if (hasOneSource && selection.letterIds === undefined && a.take('LETTERS')) {
      selection.letterIds = takeIdList(a, 'LETTERS')
    } else if (hasOneSource && a.take('NX')) selection.skipsReusedIds = true
    else throw new ReplyError(replyErrors.syntax)
  }
  return { count: Infinity, ...selection }
}

/** Whether a letter matches TENANT and IDS. The policy belongs to the group that would get the letter. */
export function isSelected(
  { tenant, ids }: LetterSelection,
  { fairBy }: GroupPolicy,
  { id, entry }: Original,
): boolean {
  if (ids?.has(formatId(id)) === false) return false
  if (tenant === undefined) return true
  const value = fairBy === undefined ? undefined : fieldOf(sliceOfEntry(entry), fairBy)
  return value?.length === tenant.length && value.latin1Slice() === tenant
}
