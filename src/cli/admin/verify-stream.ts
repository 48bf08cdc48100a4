// Compares a stream on two servers: entries, counters, groups, consumers and pending entries.

import { systemClock } from 'millrace-client/shared/clock'
import { formatId, nextId, parseId } from '../../base/stream-id.js'
import { fieldsOf, PAGE, shown } from './verify-pair.js'
import type { Checks, Finding, Reply, ServerPair, Tolerance } from './verify-pair.js'
import { comparePolicies } from './verify-policies.js'

/** For the difference between the servers' clocks. */
const IDLE_TOLERANCE_MS = 1000

type Fields = ReturnType<typeof fieldsOf>
type PendingRow = [id: string, owner: string, idleMs: number, deliveries: number]

export async function* compareStreams(pair: ServerPair, key: string, tolerance: Tolerance): Checks {
  const { ignoreDeliveryCounts = false, allowLoss = false } = tolerance
  const infos = (await pair.both(['XINFO', 'STREAM', key])).map(fieldsOf)
  for (const name of ['length', 'last-generated-id', 'entries-added']) yield compareField(pair, infos, name)
  yield minor(compareField(pair, infos, 'max-deleted-entry-id'))
  // Until a stream uses idempotence, its limits may be just the defaults of its server.
  if (infos.some(info => Number(info['iids-added']) > 0)) {
    for (const name of ['idmp-duration', 'idmp-maxsize']) yield minor(compareField(pair, infos, name))
  }
  for (let from: string | undefined = '-'; from !== undefined;) {
    const pages: [string, string[]][][] = await pair.both<[string, string[]][]>([
      'XRANGE',
      key,
      from,
      '+',
      'COUNT',
      PAGE,
    ])
    yield pair.listsDiffer(() => 'an entry', pages)
    from = nextPage(pages[0])
  }
  const [a, b] = (await pair.both<Reply[]>(['XINFO', 'GROUPS', key])).map(byName)
  for (const name of new Set([...a.keys(), ...b.keys()])) {
    yield pair.missing(`group ${shown(name)}`, a.has(name), b.has(name))
    for await (const finding of compareGroups(pair, key, [a.get(name)!, b.get(name)!], ignoreDeliveryCounts)) {
      yield finding && { ...finding, what: `group ${shown(name)}: ${finding.what}` }
    }
  }
  if (!allowLoss) yield* comparePolicies(pair, key, infos, [...a.keys()])
}

async function* compareGroups(pair: ServerPair, key: string, infos: Fields[], ignoreDeliveryCounts: boolean): Checks {
  const group = String(infos[0].name)
  yield compareField(pair, infos, 'last-delivered-id')
  for (let from: string | undefined = '-'; from !== undefined;) {
    const startedUs = systemClock.monotonicUs()
    const pages: PendingRow[][] = await pair.both<PendingRow[]>(['XPENDING', key, group, from, '+', PAGE])
    const toleranceMs = IDLE_TOLERANCE_MS + (systemClock.monotonicUs() - startedUs) / 1000
    const [a, b] = pages
    const column = (n: number): Reply[][] => pages.map(page => page.map(row => row[n]))
    yield pair.listsDiffer(() => 'a pending entry', column(0))
    yield pair.listsDiffer(i => `the owner of pending entry ${a[i][0]}`, column(1))
    if (!ignoreDeliveryCounts) yield pair.listsDiffer(i => `the delivery count of pending entry ${a[i][0]}`, column(3))
    const at = a.findIndex(([, owner, idleMs], i) => owner !== '' && Math.abs(idleMs - b[i][2]) > toleranceMs)
    if (at >= 0) yield minor(pair.differs(`the idle time of pending entry ${a[at][0]}`, [a[at][2], b[at][2]]))
    from = nextPage(a)
  }
  const [a, b] = (await pair.both<Reply[]>(['XINFO', 'CONSUMERS', key, group])).map(byName)
  for (const name of new Set([...a.keys(), ...b.keys()])) {
    // The nameless consumer stands in for XNACK.
    if (name !== '') yield minor(pair.missing(`consumer ${shown(name)}`, a.has(name), b.has(name)))
  }
  yield minor(compareField(pair, infos, 'entries-read'))
}

/** Passes when either server does not know the value. */
function compareField(pair: ServerPair, infos: readonly Fields[], name: string): Finding | undefined {
  const values = infos.map(info => info[name] ?? null)
  return values.includes(null) ? undefined : pair.differs(name, values)
}

function minor(finding: Finding | undefined): Finding | undefined {
  return finding && { ...finding, minor: true }
}

function byName(list: Reply[]): Map<string, Fields> {
  return new Map(list.map(fieldsOf).map(fields => [String(fields.name), fields]))
}

function nextPage(rows: readonly (readonly [id: string, ...Reply[]])[]): string | undefined {
  if (rows.length < PAGE) return undefined
  const last = Buffer.from(rows[PAGE - 1][0])
  const next = nextId(parseId(last, 0, last.length)!)
  return next && formatId(next)
}
