// Compares a stream on two servers: entries, counters, groups, consumers and pending entries.

import { isDeepStrictEqual } from 'node:util'
import { systemClock } from 'millrace-shared/clock'
import { compareIds, formatId, nextId, parseId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { compareFacts } from './verify-facts.js'
import type { Fact } from './verify-facts.js'
import { fieldsOf, PAGE, shown } from './verify-pair.js'
import type { Checks, Reply, ServerPair, Tolerance } from './verify-pair.js'
import { comparePolicies } from './verify-policies.js'

/** For the difference between the servers' clocks. */
const IDLE_TOLERANCE_MS = 1000
const ALL = 2 ** 31 - 1

type Fields = ReturnType<typeof fieldsOf>
type Row = [id: string, ...Reply[]]

export async function* compareStreams(pair: ServerPair, key: string, tolerance: Tolerance): Checks {
  const infos = yield* compareFacts(
    pair,
    async side => fieldsOf(await pair.call(side, ['XINFO', 'STREAM', key])),
    info => [
      ...counters(info, ['length', 'last-generated-id', 'entries-added'], false),
      ...counters(info, ['max-deleted-entry-id'], true),
      // Until a stream uses idempotence, its limits may be just the defaults of its server.
      ...counters(info, Number(info['iids-added']) > 0 ? ['idmp-duration', 'idmp-maxsize'] : [], true),
    ],
  )
  yield* compareRows(
    pair,
    infos.map(info => String(info['last-generated-id'])),
    (from, to, count) => ['XRANGE', key, from, to, 'COUNT', count],
    ([id, fields]) => [{ what: `entry ${id}`, value: fields }],
  )
  const lists = yield* compareFacts(
    pair,
    async side => (await pair.call<Reply[]>(side, ['XINFO', 'GROUPS', key])).map(fieldsOf),
    list =>
      list.flatMap(info => {
        const group = `group ${shown(info.name)}`
        const facts = [...counters(info, ['last-delivered-id'], false), ...counters(info, ['entries-read'], true)]
        const named = facts.map(fact => ({ ...fact, id: `${fact.what} ${info.name}`, what: `${group}: ${fact.what}` }))
        return [{ id: `group ${info.name}`, what: group }, ...named]
      }),
  )
  const [first, second] = lists.map(list => new Set(list.map(({ name }) => String(name))))
  const groups = [...first].filter(name => second.has(name))
  for (const name of groups) {
    for await (const finding of compareGroups(pair, key, name, tolerance)) {
      yield finding && { ...finding, what: `group ${shown(name)}: ${finding.what}` }
    }
  }
  if (tolerance.allowLoss !== true) yield* comparePolicies(pair, key, infos, groups)
}

async function* compareGroups(pair: ServerPair, key: string, group: string, tolerance: Tolerance): Checks {
  const summaries = await pair.both<[number, string | null, string | null]>(['XPENDING', key, group])
  yield* compareRows(
    pair,
    summaries.map(([, , last]) => last ?? '0-0'),
    (from, to, count) => ['XPENDING', key, group, from, to, count],
    ([id, owner, idleMs, deliveries], elapsedMs) => {
      const entry = `pending entry ${id}`
      const facts: Fact[] = [{ what: entry }, { what: `the owner of ${entry}`, value: owner, optional: true }]
      if (tolerance.ignoreDeliveryCounts !== true) {
        const flag = '--ignore-delivery-counts'
        facts.push({ what: `the delivery count of ${entry}`, value: deliveries, optional: true, flag })
      }
      const idle = { value: idleMs, optional: true, minor: true, tolerance: () => IDLE_TOLERANCE_MS + elapsedMs() }
      return owner === '' ? facts : [...facts, { what: `the idle time of ${entry}`, ...idle }]
    },
  )
  yield* compareFacts(
    pair,
    side => pair.call<Reply[]>(side, ['XINFO', 'CONSUMERS', key, group]),
    list =>
      list
        .map(consumer => String(fieldsOf(consumer).name))
        // The nameless consumer stands in for XNACK.
        .flatMap(id => (id === '' ? [] : [{ id, what: `consumer ${shown(id)}`, minor: true }])),
  )
}

/** Pages by ID, so that appends and trims shift nothing. @param lastIds end the walk, however fast the rows grow */
async function* compareRows(
  pair: ServerPair,
  lastIds: string[],
  range: (from: string, to: string, count: number) => (string | number)[],
  factsOf: (row: Row, elapsedMs: () => number) => Fact[],
): Checks {
  const end = lastIds.map(idOf).sort(compareIds)[1]
  for (let next: StreamId | undefined = idOf('0-0'); next !== undefined && compareIds(next, end) <= 0;) {
    const [from, startedUs] = [formatId(next), systemClock.monotonicUs()]
    const pages: Row[][] = await pair.both<Row[]>(range(from, formatId(end), PAGE))
    const [to] = pages.map(page => (page.length < PAGE ? end : idOf(page[PAGE - 1][0]))).sort(compareIds)
    next = nextId(to)
    if (isDeepStrictEqual(pages[0], pages[1])) continue
    const elapsedMs = (): number => (systemClock.monotonicUs() - startedUs) / 1000
    yield* compareFacts(
      pair,
      side => pair.call<Row[]>(side, range(from, formatId(to), ALL)),
      rows => [
        ...rows.flatMap(row => factsOf(row, elapsedMs)),
        {
          what: 'an ID out of order',
          value: rows.find(([id], i) => i > 0 && compareIds(idOf(rows[i - 1][0]), idOf(id)) >= 0)?.[0],
        },
      ],
    )
  }
}

/** They pass when either server does not know the value. */
function counters(info: Fields, names: string[], minor: boolean): Fact[] {
  return names.map(what => ({ what, value: info[what] ?? null, optional: true, minor }))
}

function idOf(text: string): StreamId {
  return parseId(Buffer.from(text), 0, text.length)!
}
