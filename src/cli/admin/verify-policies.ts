// Compares what only Millrace keeps: prefix definitions, and a stream's policies, schedule and job records.

import { isDeepStrictEqual } from 'node:util'
import { JOB_STATES } from 'millrace-shared/job-limits'
import { fieldsOfOption, GROUP_OPTIONS, PREFIX_OPTIONS, STREAM_OPTIONS } from 'millrace-shared/policy-options'
import type { PolicyOption } from 'millrace-shared/policy-options'
import { IDEMPOTENT_IDS, POLICIES } from '../../rdb/losses.js'
import { fieldsOf, PAGE, shown } from './verify-pair.js'
import type { Checks, Finding, Reply, ServerPair } from './verify-pair.js'

type Fields = ReturnType<typeof fieldsOf>
type Words = readonly (string | number)[]

const namesOf = (options: object): string[] =>
  Object.values(options).flatMap((option: PolicyOption) => fieldsOfOption(option, null).map(([name]) => name))
const STREAM_FIELDS = namesOf(STREAM_OPTIONS)
const GROUP_FIELDS = namesOf(GROUP_OPTIONS)
const QUEUE_FIELDS = ['group', 'field', 'keep', 'keepdead', 'open', 'ended']
/** The others depend on when a server has last looked at the job. */
const JOB_FIELDS = ['id', 'state', 'entry', 'name', 'tenant', 'added', 'ended', 'progress', 'error', 'result']

function compareFields(pair: ServerPair, of: string, names: string[], replies: readonly Reply[]): Finding | undefined {
  const sides = replies.map(reply => fieldsOf(reply ?? []))
  // The time that is left of a pause passes.
  const valueOf = (side: Fields, name: string): Reply => (name === 'pause' && side[name] ? 'set' : (side[name] ?? null))
  const valuesOf = (name: string): Reply[] => sides.map(side => valueOf(side, name))
  return names.map(name => pair.differs(`${name} of ${of}`, valuesOf(name))).find(Boolean)
}

/** The first difference that one of the comparisons in this file finds. */
export async function lossOf(checks: Checks): Promise<Finding | undefined> {
  for await (const finding of checks) if (finding !== undefined) return { ...finding, flag: '--allow-loss' }
  return undefined
}

/** In the selected databases. */
export async function* comparePrefixes(pair: ServerPair, secondMayHaveMore: boolean): Checks {
  const lists = await pair.ifKnown<Reply[]>(['XPREFIXLIST'])
  const [a, b] = lists.map(list => new Map(list?.map(fieldsOf).map(({ prefix, groups }) => [String(prefix), groups])))
  for (const prefix of new Set([...a.keys(), ...(secondMayHaveMore ? [] : b.keys())])) {
    const of = `prefix ${shown(prefix)}`
    yield pair.missing(of, a.has(prefix), b.has(prefix))
    yield compareFields(pair, of, [...namesOf(PREFIX_OPTIONS), 'groups'], await pair.both(['XPREFIXGET', prefix]))
    for (const group of a.get(prefix) as string[]) {
      const replies = await pair.both(['XPREFIXGET', prefix, 'GROUP', group])
      yield compareFields(pair, `group ${shown(group)} of ${of}`, GROUP_FIELDS, replies)
    }
  }
}

/** @param infos the replies to XINFO STREAM @param groups which both streams have */
export async function* comparePolicies(pair: ServerPair, key: string, infos: Fields[], groups: string[]): Checks {
  const compare = (): Promise<Finding | undefined> => lossOf(compareState(pair, key, infos, groups))
  const counts = (): Promise<Reply | undefined> =>
    pair.callIfKnown(pair.primary, ['XCFGGET', key, 'STATE'], /ERR syntax error/)
  const finding = await compare()
  if (finding === undefined || !pair.isLive || (await counts()) === undefined) return yield finding
  // Digests and job records cannot be split into facts, so the whole stream must hold still.
  const activity = (): Promise<unknown> =>
    Promise.all([counts(), ...['STREAM', 'GROUPS'].map(part => pair.call(pair.primary, ['XINFO', part, key]))])
  const before = await activity()
  await pair.caughtUp()
  const again = await compare()
  yield again && !isDeepStrictEqual(before, await activity()) ? { what: 'policy state', changing: true } : again
}

async function* compareState(pair: ServerPair, key: string, infos: Fields[], groups: string[]): Checks {
  const states = await pair.ifKnown<Reply[]>(['XCFGGET', key, 'STATE'], /ERR syntax error/)
  const hasPolicies = states.includes(undefined) ? await pair.ifKnown(['XCFGGET', key]) : states
  const [a, b] = states.map(state => fieldsOf(state ?? []))
  const ids = infos.map(info => Number(info['iids-tracked'] ?? 0))
  const isRedis = hasPolicies.map(reply => reply === undefined)
  const isLate = holdsIdsLonger(pair, infos, isRedis)
  // Redis forgets expired IDs with a delay.
  if (!isLate && (!isRedis.includes(true) || ids.includes(0))) yield pair.differs('the number of idempotent IDs', ids)
  const kinds = [...new Set([...Object.keys(a), ...Object.keys(b)])].filter(kind => kind !== IDEMPOTENT_IDS)
  if (hasPolicies.includes(undefined)) {
    const missing = pair.missing('', hasPolicies[0] !== undefined, hasPolicies[1] !== undefined)
    return yield kinds.length === 0 ? undefined : { what: `its ${kinds.join(', ')} are ${missing!.what}` }
  }
  // An earlier release has policies, but cannot count their state.
  const isCounted = !states.includes(undefined)
  if (isCounted && kinds.length === 0) return yield* compareDigests(pair, key, ids[0] > 0 ? [undefined] : [], isLate)
  yield compareFields(pair, 'the stream', STREAM_FIELDS, await pair.both(['XCFGGET', key]))
  for (const group of groups) {
    yield compareFields(pair, `group ${shown(group)}`, GROUP_FIELDS, await pair.both(['XCFGGET', key, 'GROUP', group]))
  }
  for (const kind of isCounted ? kinds.filter(one => one !== POLICIES) : []) {
    yield pair.differs(`the number of ${kind}`, [a[kind] ?? 0, b[kind] ?? 0])
  }
  for (const form of [[], ['NAMES']]) {
    yield* compareAll(
      side => scheduled(pair, side, key, form),
      items => pair.differs('a scheduled entry', items),
    )
  }
  const queues = await pair.both<Reply[] | null>(['XJOBINFO', key])
  yield compareFields(pair, 'the job records', QUEUE_FIELDS, queues)
  for (const state of queues[0] === null ? [] : JOB_STATES) {
    yield* compareAll(
      side => jobs(pair, side, key, state),
      items => compareFields(pair, `a ${state} job`, JOB_FIELDS, items),
    )
  }
  if (isCounted) yield* compareDigests(pair, key, [undefined, ...groups], isLate)
}

/**
 * Whether one server only has idempotent IDs that have expired on the other. An ID's window begins when a server
 * applies its write, so a replica that was late keeps it longer, also after it has left its Redis primary.
 */
function holdsIdsLonger(pair: ServerPair, infos: Fields[], isRedis: boolean[]): boolean {
  const [ids, added] = ['iids-tracked', 'iids-added'].map(name => infos.map(info => Number(info[name] ?? 0)))
  if (ids[0] === ids[1]) return false
  const more = Number(ids[1] > ids[0])
  return pair.isLive ? more !== pair.primary : isRedis[1 - more] && !isRedis[more] && added[1 - more] >= ids[more]
}

/** @param groups undefined stands for the stream itself @param isLate see holdsIdsLonger() */
async function* compareDigests(pair: ServerPair, key: string, groups: (string | undefined)[], isLate: boolean): Checks {
  for (const group of groups) {
    const [selector, of] = group === undefined ? [[], 'the stream'] : [['GROUP', group], `group ${shown(group)}`]
    const [a, b] = (await pair.both(['XCFGGET', key, ...selector, 'DIGEST'])).map(fieldsOf)
    const kind = Object.keys({ ...a, ...b }).find(one => a[one] !== b[one] && !(isLate && one === IDEMPOTENT_IDS))
    if (kind !== undefined) yield { what: `the ${kind} of ${of} differ` }
  }
}

/** The servers may end their pages at different places. An item that one of them lacks is null. */
async function* compareAll(
  list: (side: number) => AsyncGenerator<Reply, void, undefined>,
  compare: (items: Reply[]) => Finding | undefined,
): Checks {
  for (const sides = [list(0), list(1)]; ;) {
    const steps = await Promise.all(sides.map(side => side.next()))
    if (steps.every(({ done }) => done)) return
    yield compare(steps.map(({ value }) => value ?? null))
  }
}

async function* scheduled(pair: ServerPair, side: number, key: string, form: Words): AsyncGenerator<Reply, void> {
  for (let after: Words = []; ;) {
    const page: Reply[][] = await pair.call<Reply[][]>(side, ['XSCHEDULED', key, ...form, ...after, 'COUNT', PAGE])
    if (page.length === 0) return
    yield* page
    // The token, or the name.
    after = ['AFTER', String(page.at(-1)![form.length === 0 ? 0 : 3])]
  }
}

async function* jobs(pair: ServerPair, side: number, key: string, state: string): AsyncGenerator<Reply, void> {
  let cursor = '0'
  do {
    const words = ['XJOBSCAN', key, cursor, 'STATE', state, 'COUNT', PAGE, 'DETAILS']
    const [next, page] = await pair.call<[string, Reply[]]>(side, words)
    yield* page
    cursor = next
  } while (cursor !== '0')
}
