// Parses the options of `XCFGSET key GROUP group` and of XTENANT SET, and checks how they combine.

import { GROUP_OPTIONS, optionsIn, TENANT_OPTIONS } from 'millrace-shared/policy-options'
import type { GroupOptions, PolicyOption, TenantOptions } from 'millrace-shared/policy-options'
import { quoting, ReplyError } from '../../../base/errors.js'
import { optionsOf, policyFromOptions } from '../../../types/queue/delivery/group-policy.js'
import type { GroupPolicy, SettingOptions } from '../../../types/queue/delivery/group-policy.js'
import { inherit } from '../../../types/queue/prefix/resolve.js'
import { takeInRange } from '../../stream/arguments.js'
import type { Args } from '../../table/args.js'
import { takeDuration } from './durations.js'

/** About 317 years: a due time still fits in 48 bits. */
const NUMBER_MAX = 10 ** 13
/** Names and filters are stored in the group's record, which every checkpoint of a busy group writes. */
const NAME_BYTES_MAX = 4096
const FILTER_VALUES_MAX = 1000
const FILTER_BYTES_MAX = 64 << 10
const WEIGHT_MAX = 1_000_000
const WEIGHTS_PER_COMMAND_MAX = 10_000
const OPTIONS = optionsIn(GROUP_OPTIONS)
const KEYWORDS = OPTIONS.map(([, { keyword }]) => keyword)

export interface GroupConfig {
  readonly group: string
  readonly changes: Partial<Omit<GroupOptions, 'weights'>>
  /** In the order given. A value of null stands for all. */
  readonly weights: [value: string | null, weight: number | null][]
  /** The index of the argument that names the dead-letter stream. */
  deadLetterAt?: number
}

/** @throws ReplyError */
export function takePolicyNumber(a: Args, option: string, min: number): number {
  return takeInRange(a, option, min, NUMBER_MAX)
}

/** The arguments after GROUP. @throws ReplyError */
export function parseGroupConfig(a: Args): GroupConfig {
  if (a.remaining < 2) throw new ReplyError('ERR GROUP needs the name of a group and at least one option')
  return parseGroupOptions(a)
}

/** The name of a group, and any options. @throws ReplyError */
export function parseGroupOptions(a: Args): GroupConfig {
  const config: GroupConfig = { group: a.text(), changes: {}, weights: [] }
  while (a.remaining > 0) {
    if (!takeGroupOption(a, config)) throw new ReplyError(quoting`ERR unknown group option '${a.text()}'`)
  }
  return config
}

/** False if no group option comes next. @param keywords all that may follow the option @throws ReplyError */
export function takeGroupOption(a: Args, config: Omit<GroupConfig, 'group'>, keywords = KEYWORDS): boolean {
  const found = OPTIONS.find(([, { keyword }]) => a.take(keyword))
  if (found === undefined) return false
  const [name, option] = found
  if (name in config.changes) throw new ReplyError(`ERR ${option.keyword} is given twice`)
  if (a.remaining === 0) throw new ReplyError(`ERR ${option.keyword} needs a value, or NONE`)
  if (name === 'deadLetter' && !a.peekIs('NONE')) config.deadLetterAt = a.at
  if (name !== 'weights') Object.assign(config.changes, { [name]: takeValue(a, option, keywords) })
  else if (config.weights.push(takeWeight(a, keywords)) > WEIGHTS_PER_COMMAND_MAX) {
    throw new ReplyError(`ERR one command sets at most ${WEIGHTS_PER_COMMAND_MAX} weights`)
  }
  return true
}

/** All arguments that are left. @throws ReplyError */
export function parseTenantOptions(a: Args): Partial<TenantOptions> {
  const changes: Partial<TenantOptions> = {}
  while (a.remaining > 0) {
    const found = optionsIn(TENANT_OPTIONS).find(([, { keyword }]) => a.take(keyword))
    if (found === undefined) throw new ReplyError(quoting`ERR unknown tenant option '${a.text()}'`)
    const [name, option] = found
    if (name in changes) throw new ReplyError(`ERR ${option.keyword} is given twice`)
    if (a.remaining === 0) throw new ReplyError(`ERR ${option.keyword} needs a value, or NONE`)
    Object.assign(changes, { [name]: name === 'weight' ? takeTurns(a) : takeValue(a, option) })
  }
  return changes
}

function takeValue(a: Args, { keyword, kind, choices }: PolicyOption, keywords = KEYWORDS): unknown {
  if (kind === 'filter') return takeClear(a, keywords) ? null : takeFilter(a)
  if (a.take('NONE')) return null
  if (kind === 'name') return takeName(a, keyword)
  if (choices !== undefined) return takeChoice(a, keyword, Object.keys(choices))
  if (kind === 'range') {
    if (a.remaining < 2) throw new ReplyError(`ERR ${keyword} needs a minimum and a maximum, or NONE`)
    const minMs = takeDuration(a, `the ${keyword} minimum`, 0, NUMBER_MAX)
    const maxMs = takeDuration(a, `the ${keyword} maximum`, 0, NUMBER_MAX)
    if (minMs > maxMs) throw new ReplyError(`ERR the ${keyword} minimum is greater than its maximum`)
    return { minMs, maxMs }
  }
  if (kind === 'duration') return takeDuration(a, keyword, keyword === 'PAUSE' ? 0 : 1, NUMBER_MAX)
  if (kind !== 'rate') return takePolicyNumber(a, keyword, 1)
  if (a.remaining < 2) throw new ReplyError(`ERR ${keyword} needs a count and a period in milliseconds, or NONE`)
  return {
    count: takePolicyNumber(a, `the ${keyword} count`, 1),
    periodMs: takeDuration(a, `the ${keyword} period`, 1, NUMBER_MAX),
  }
}

/** @param choices in lower case @throws ReplyError */
export function takeChoice(a: Args, keyword: string, choices: readonly string[]): string {
  const chosen = choices.find(choice => a.take(choice.toUpperCase()))
  if (chosen === undefined) throw new ReplyError(`ERR ${keyword} must be ${choices.join(', ').toUpperCase()} or NONE`)
  return chosen
}

/** NONE is a name if what follows is no option. */
function takeClear(a: Args, keywords: readonly string[]): boolean {
  const isLast = a.remaining === 1 || keywords.some(keyword => a.request.is(a.at + 1, keyword))
  return isLast && a.take('NONE')
}

/** @throws ReplyError */
export function takeName(a: Args, keyword: string): string {
  if (a.request.lengths[a.at] <= NAME_BYTES_MAX) return a.text()
  throw new ReplyError(`ERR ${keyword} takes a name of at most ${NAME_BYTES_MAX} bytes`)
}

function takeWeight(a: Args, keywords: readonly string[]): GroupConfig['weights'][number] {
  if (takeClear(a, keywords)) return [null, null]
  if (a.remaining < 2) throw new ReplyError('ERR WEIGHT needs a value and a number of turns, or NONE')
  return [takeName(a, 'WEIGHT'), takeTurns(a)]
}

function takeTurns(a: Args): number | null {
  return a.take('NONE') ? null : takeInRange(a, 'WEIGHT', 1, WEIGHT_MAX)
}

function takeFilter(a: Args): GroupOptions['filter'] {
  if (a.remaining < 2) throw new ReplyError('ERR FILTER needs a field, a count and the values, or NONE')
  const field = takeName(a, 'FILTER')
  const count = takeInRange(a, 'the FILTER count', 1, FILTER_VALUES_MAX)
  if (count > a.remaining) throw new ReplyError('ERR FILTER has fewer values than its count')
  let bytes = 0
  for (let i = 0; i < count; i++) bytes += a.request.lengths[a.at + i]
  if (bytes > FILTER_BYTES_MAX) throw new ReplyError(`ERR the FILTER values take at most ${FILTER_BYTES_MAX} bytes`)
  return { field, values: Array.from({ length: count }, () => a.text()) }
}

/** The settings after the changes. @throws ReplyError when they do not combine */
function combine(present: SettingOptions, { changes, weights }: GroupConfig): SettingOptions {
  const { pauseMs: _pause, ...settings } = changes
  const merged = { ...present, ...settings }
  for (const [name, { keyword, needs }] of OPTIONS) {
    if (needs === undefined || merged[needs as keyof SettingOptions] !== null) continue
    const isSet = name === 'weights' ? weights.some(([, weight]) => weight !== null) : (changes[name] ?? null) !== null
    if (isSet) throw new ReplyError(`ERR ${keyword} needs ${GROUP_OPTIONS[needs].keyword}`)
    if (name in merged) Object.assign(merged, { [name]: null })
  }
  if (merged.lookAhead !== null && (merged.fairBy ?? merged.priorityBy ?? merged.filter) !== null) {
    throw new ReplyError('ERR FAIRBY, PRIORITYBY and FILTER index the whole backlog, so they need LOOKAHEAD NONE')
  }
  return merged
}

/**
 * The settings that a group, or a prefix group, has itself afterwards. They may depend on inherited ones.
 * @param defaults those in effect without any of its own
 * @throws ReplyError
 */
export function ownAfter(own: GroupPolicy, defaults: GroupPolicy | undefined, config: GroupConfig): GroupPolicy {
  const { pauseMs: _pause, ...changes } = config.changes
  const [before, inherited] = [optionsOf(inherit(own, defaults)), optionsOf(defaults ?? {})]
  // NONE returns to the inherited value, which other options may need. An inherited LOOKAHEAD gives way to an index.
  const names = Object.keys(changes).filter(name => name !== 'lookAhead') as (keyof SettingOptions)[]
  const inEffect = Object.fromEntries(names.map(name => [name, changes[name] ?? inherited[name]]))
  const after = combine(before, { ...config, changes: { ...changes, ...inEffect } })
  const cleared = (Object.keys(after) as (keyof SettingOptions)[])
    .filter(name => before[name] !== null && after[name] === null)
    .map(name => [name, null])
  return policyFromOptions({
    ...optionsOf(own),
    ...(Object.fromEntries(cleared) as Partial<SettingOptions>),
    ...changes,
  })
}
