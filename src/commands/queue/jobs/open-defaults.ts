// Tracks the open options of a queue: those that nobody has set or cleared, so that a set-up may give them their
// defaults. The two retention limits stay open afterwards, because their defaults depend on KEEP and DROP.
//
// The list usually follows from the settings, and is stored only where they would mislead.
// Layout: docs/format/jobs.md.

import { GROUP_OPTIONS } from 'millrace-shared/policy-options'
import { QUEUE_BYTES, QUEUE_POLICY } from 'millrace-shared/queue-defaults'
import { unlessCorrupt } from '../../../base/errors.js'
import { deliveryOf, jobsOf, limitsOf, policyOf, policyRecordOf } from '../../../types/queue/accessors.js'
import { optionsOf } from '../../../types/queue/delivery/group-policy.js'
import type { GroupPolicy } from '../../../types/queue/delivery/group-policy.js'
import type { StreamSettings } from '../../../types/queue/policy/stream-policy.js'
import { ownSettings } from '../../../types/queue/prefix/resolve.js'
import type { StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import { streamToWrite } from '../../stream/lookup.js'
import type { CommandContext } from '../../table/context.js'
import { PolicyOutcome } from '../delivery/policy-outcome.js'

/** In the state of the group's policy. */
const OPEN_DEFAULTS = 'open-defaults'

export const DEFAULTED_OPTIONS = [
  ...(Object.keys(QUEUE_POLICY) as (keyof typeof QUEUE_POLICY)[]),
  'deadLetter',
] as const

/** The keywords of the group options that have a default and no value. */
export function unsetOptions(policy: GroupPolicy = {}): string[] {
  const options = optionsOf(policy)
  return DEFAULTED_OPTIONS.filter(name => options[name] === null).map(name => GROUP_OPTIONS[name].keyword)
}

/** Likewise for the limits. Under DROP ANY they have no default, since it would delete unfinished jobs. */
export function unsetLimits({ maxage, maxbytes, drop }: StreamSettings = {}): string[] {
  if (drop === 'any') return []
  return [...(maxage === undefined ? ['MAXAGE'] : []), ...(maxbytes === undefined ? ['MAXBYTES'] : [])]
}

/** The keywords of the limits whose own values equal their defaults. */
export function limitsAtDefault(stream: StreamValue): string[] {
  if (limitsOf(stream)!.drop === 'any') return []
  const { maxage, maxbytes } = ownSettings(policyOf(stream)!.settings)
  return [...(maxage === jobsOf(stream)!.keepMs ? ['MAXAGE'] : []), ...(maxbytes === QUEUE_BYTES ? ['MAXBYTES'] : [])]
}

function queueGroupOf(stream: StreamValue): StreamGroup | undefined {
  return stream.group(jobsOf(stream)!.group)
}

function storedList(stream: StreamValue): string[] | undefined {
  return policyRecordOf(queueGroupOf(stream))?.value(OPEN_DEFAULTS)?.split(' ')
}

/** A queue from before format version 15 has no record of its set-up. Only one without a policy cannot have had any. */
function countsAsSetUp(stream: StreamValue): boolean {
  return jobsOf(stream)!.isLegacy && deliveryOf(queueGroupOf(stream))?.hasPolicy === true
}

/** The keywords of the open options of a stream that keeps records. @throws PageMiss */
export function openDefaultsOf(stream: StreamValue): string[] {
  const group = queueGroupOf(stream)
  const limits = limitsAtDefault(stream)
  if (group === undefined) return [...unsetOptions(), ...limits]
  const unset = [...unsetOptions(deliveryOf(group)?.policy), ...unsetLimits(limitsOf(stream))]
  const stored = storedList(stream)
  if (stored !== undefined) return [...unset, ...limits].filter(keyword => stored.includes(keyword))
  if (countsAsSetUp(stream)) return limits
  return limits.includes('MAXBYTES') ? [...unset, ...limits] : unset
}

/**
 * The arguments of the XCFGSET commands that close the same options in a copy, which has got the settings but not the
 * list. @throws PageMiss
 */
export function choicesOf(stream: StreamValue): (string | number)[][] {
  const group = queueGroupOf(stream)
  if (group === undefined || jobsOf(stream)!.isLegacy) return []
  const open = openDefaultsOf(stream)
  const closing = (keywords: string[]): (string | number)[] =>
    keywords.flatMap(keyword =>
      open.includes(keyword) ? [] : [keyword, policyOf(stream)!.settings[keyword.toLowerCase()] ?? 'NONE'],
    )
  const ofGroup = closing(unsetOptions(deliveryOf(group)?.policy))
  const ofStream = closing([...unsetLimits(limitsOf(stream)), ...limitsAtDefault(stream)])
  return [ofStream, ofGroup.length === 0 ? [] : ['GROUP', group.name, ...ofGroup]].filter(args => args.length > 0)
}

/** Makes openDefaultsOf() return `open`, and writes nothing if it already does. */
export function keepOpen(ctx: CommandContext, key: string, stream: StreamValue, open: readonly string[]): void {
  const group = queueGroupOf(stream)
  const list = open.toSorted().join(' ')
  if (group === undefined || openDefaultsOf(stream).sort().join(' ') === list) return
  PolicyOutcome.record(ctx, { key, stream, group }, outcome => outcome.setValue(OPEN_DEFAULTS, list))
}

/**
 * Runs a change of settings that is no set-up. If the key is a queue, the options that it sets or clears are closed.
 * @param group the group that changes, if any
 * @param change names its effects; it gets the options that were open
 */
export function withChoices(
  ctx: CommandContext,
  { key, group, keywords }: { readonly key: string; readonly group?: string; readonly keywords: readonly string[] },
  change: (open: readonly string[]) => void,
): void {
  const stream = ctx.replaying ? undefined : streamToWrite(ctx, key)
  const jobs = jobsOf(stream)
  if (stream === undefined || jobs === undefined || (group ?? jobs.group) !== jobs.group) return change([])
  const open = unlessCorrupt(() => openDefaultsOf(stream), undefined)
  if (open === undefined) return change([])
  const wasBare = deliveryOf(queueGroupOf(stream))?.hasPolicy !== true && storedList(stream) === undefined
  change(open)
  // A stream file gives a bare group its whole policy in one command.
  if (wasBare && countsAsSetUp(stream)) return
  const left = open.filter(keyword => !keywords.includes(keyword))
  keepOpen(ctx, key, stream, left)
}
