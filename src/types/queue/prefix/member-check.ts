// Verifying mode: asserts what must hold for a stream with a membership once it has been counted.

import { assert } from '../../../base/assert.js'
import { verifiesCheckpoints } from '../../../storage/checkpoint/snapshot-verifier.js'
import { mayBeCold } from '../../stream/preload.js'
import { isQuiet, membershipOf } from '../accessors.js'
import { verifyScheduler } from '../scheduler/scheduler-check.js'
import type { StreamValue } from '../../stream/stream-value.js'
import type { PrefixRegistry } from './prefix-registry.js'

const IS_VERIFYING = verifiesCheckpoints()
/** Checking a larger group after each command would take too long. */
const ENTRIES_MAX = 64

/** Reads no page. @param isReplay replay also passes through the states between the effects of one command */
export function verifyMember(registry: PrefixRegistry, key: string, stream: StreamValue, isReplay: boolean): void {
  if (!IS_VERIFYING) return
  const membership = membershipOf(stream)
  const profile = membership?.isCounted === true ? registry.profiles.get(membership.profile) : undefined
  if (profile !== undefined) {
    assert(key.startsWith(profile.prefix), 'a counted stream lies under the prefix of its profile')
    assert(membership!.marks.length === profile.queues.length, 'a counted stream has a mark for each of its queues')
    const bytes = profile.totals.length === 0 ? undefined : stream.entryBytes
    assert(membership!.share?.bytes === bytes, 'a stream under a total is counted with all its bytes')
    assert(stream.record !== undefined || membership!.timer === 0, 'a membership in pages has no timer')
  }
  if (!isReplay && !isQuiet(stream) && !mayBeCold(stream))
    for (const group of stream.groups()) verifyScheduler(group, ENTRIES_MAX)
}
