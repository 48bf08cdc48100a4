// What a run means, in sentences. The report's first screen and the terminal show the same ones.

import { formatBytes, formatNumber, table } from '../harness/output.js'
import { CASES } from './cases.js'
import { doubtsAbout, doubtsAboutLimits, MARK, NOISE } from './doubts.js'
import { coresOf, gib } from './host.js'
import type { NvmeRun, Result } from './results.js'

const SIDES = ['ahead', 'behind', 'level'] as const
type Side = (typeof SIDES)[number]

interface Comparison {
  readonly topic: string
  readonly side: Side
  /** The better value over the worse. */
  readonly factor: number
  readonly isDisturbed: boolean
}

/** Millrace beside one peer. */
export interface Standing {
  readonly title: string
  readonly sentences: readonly { readonly side: Side; readonly opening: string; readonly rest: string }[]
  /** What was not compared, and why. */
  readonly gaps: readonly string[]
}

export interface Footprint {
  readonly head: readonly string[]
  readonly rows: readonly (readonly string[])[]
  readonly remark: string
}

export interface Verdict {
  readonly subject: string
  /** Reasons not to rely on the run. */
  readonly alarms: readonly string[]
  readonly notes: readonly string[]
  readonly summary: string
  readonly footprint: Footprint
  readonly standings: readonly Standing[]
  /** How to read the standings. */
  readonly key: string
}

const GB = 1e9
const TYPICAL_LOG = 'log-1k'
const LIST = new Intl.ListFormat('en-GB')

const unique = <T>(values: readonly T[]): T[] => [...new Set(values)]
const isOurs = ({ kind }: Result): boolean => kind === 'millrace'
const holdsAllInRam = ({ kind }: Result): boolean => kind === 'redis' || kind === 'valkey'
const nameOf = (result: Result): string => (isOurs(result) ? 'Millrace' : result.server)
const peersOf = ({ results }: NvmeRun): string[] => unique(results.filter(each => !isOurs(each)).map(nameOf))
const casesIn = (results: readonly Result[]): string =>
  results.length > 4 ? `${results.length} cases` : LIST.format(results.map(({ name }) => name))

function compare(run: NvmeRun, peer: string): Comparison[] {
  return run.results.filter(isOurs).flatMap(ours => {
    const theirs = run.results.find(({ name, server }) => name === ours.name && server === peer)
    if (ours.figures === undefined || theirs?.figures === undefined) return []
    const isDisturbed = [ours, theirs].some(result => doubtsAbout(run, result).length > 0)
    return CASES[ours.name].columns.flatMap(({ figure, topic, isMoreBetter = false, noise = NOISE }): Comparison[] => {
      const [own, other] = [ours.figures![figure], theirs.figures![figure]]
      if (topic === undefined || !Number.isFinite(own) || !Number.isFinite(other)) return []
      const factor = own === other ? 1 : Math.max(own / other, other / own)
      const side = factor <= noise ? 'level' : own > other === isMoreBetter ? 'ahead' : 'behind'
      return [{ topic, side, factor, isDisturbed }]
    })
  })
}

/** Such as 'cold replay (1.4–2.1×, 4 of 6 logs)'. Only the logs share their topics. */
function phraseOf(some: readonly Comparison[], all: readonly Comparison[]): string {
  const [{ topic, side }] = some
  const factors = some.map(({ factor }) => factor).filter(Number.isFinite)
  const ends = [Math.min(...factors), Math.max(...factors)].map(x =>
    x < 9.95 ? x.toFixed(1) : formatNumber(Math.round(x)),
  )
  const total = all.filter(each => each.topic === topic).length
  const details = [
    ...(side === 'level' || factors.length === 0 ? [] : [`${unique(ends).join('–')}×`]),
    ...(some.length < total ? [`${some.length} of ${total} logs`] : []),
  ]
  const mark = some.some(({ isDisturbed }) => isDisturbed) ? MARK : ''
  return `${topic}${mark}${details.length > 0 ? ` (${details.join(', ')})` : ''}`
}

function standingOf(run: NvmeRun, peer: string): Standing {
  const all = compare(run, peer)
  const sentences = SIDES.flatMap(side => {
    const own = all.filter(each => each.side === side).sort((a, b) => (side === 'level' ? 0 : b.factor - a.factor))
    const phrases = unique(own.map(({ topic }) => topic)).map(topic =>
      phraseOf(
        own.filter(each => each.topic === topic),
        all,
      ),
    )
    if (phrases.length === 0 && (all.length === 0 || side === 'level')) return []
    const opening = side === 'level' ? 'They are level' : `Millrace is ${side}`
    return [
      { side, opening, rest: phrases.length === 0 ? 'in nothing that was compared.' : `in ${LIST.format(phrases)}.` },
    ]
  })
  const theirs = run.results.filter(({ server }) => server === peer)
  const failed = theirs.filter(({ state }) => state === 'failed')
  const skipped = theirs.filter(({ state }) => state === 'skipped')
  const why = skipped.some(holdsAllInRam) ? 'as the data would not fit in its memory' : 'which it does not support'
  const gaps = [
    ...(all.length === 0 ? ['Nothing was measured on both.'] : []),
    ...(failed.length > 0 ? [`${peer} failed in ${casesIn(failed)}.`] : []),
    ...(skipped.length > 0 ? [`${peer} skipped ${casesIn(skipped)}, ${why}.`] : []),
  ]
  return { title: `Beside ${peer}`, sentences, gaps }
}

/** The results of the one log whose sizes the verdict states. */
function sizedLogOf({ results }: NvmeRun): Result[] {
  const logs = results.filter(({ figures }) => figures?.logBytes !== undefined)
  const ours = logs.filter(isOurs)
  const chosen = ours.find(({ name }) => name === TYPICAL_LOG) ?? ours[0] ?? logs[0]
  return results.filter(({ name }) => name === chosen?.name)
}

/** Of a server that holds all in RAM, without what it takes when empty. */
function ramPerByteOf({ figures }: Result): number {
  return Math.max(figures!.replayRamMb * 1e6 - figures!.emptyRamBytes, 0) / figures!.logBytes
}

function ramRuleOf(result: Result): string {
  if (holdsAllInRam(result)) return `${formatBytes(ramPerByteOf(result) * GB)}, as it holds all history in RAM`
  if (!isOurs(result)) return 'Not proportional: it grows until its caches are full'
  const budget = formatBytes(result.figures!.budgetBytes)
  return `Not proportional: a fixed budget of ${budget}, plus key names and client buffers`
}

function footprintOf(run: NvmeRun): Footprint {
  const log = sizedLogOf(run)
  const measured = log.find(({ figures }) => figures !== undefined)
  if (measured === undefined) return { head: [], rows: [], remark: 'Not measured: no case log-* has a result.' }
  const absence = { waiting: 'It has not run', skipped: 'It would not fit in memory', failed: 'The case failed' }
  const rows = log.map(result => {
    const { figures, state } = result
    if (state !== 'measured') return [nameOf(result), 'Not measured', absence[state], 'Not measured']
    return [
      nameOf(result),
      formatBytes(figures!.replayRamMb * 1e6),
      ramRuleOf(result),
      formatBytes(figures!.diskPerByte * GB),
    ]
  })
  const { logBytes } = measured.figures!
  return {
    head: ['Server', `RAM to replay ${formatBytes(logBytes)}`, 'RAM for each GB', 'Disk for each GB'],
    rows,
    remark:
      `Measured on ${CASES[measured.name].title.replace('A', 'a')}, with default settings. ` +
      "RAM is the peak in the cold replay, without the kernel's file cache. " +
      'Disk is all files after a clean stop, including journals.' +
      (logBytes < GB / 2 ? ' In so small a log, fixed costs inflate both.' : ''),
  }
}

/** Where the history outgrows a peer that holds it all in RAM. */
function reachOf({ host }: NvmeRun, ours: Result, peer: Result | undefined): string[] {
  if (peer === undefined || !(ramPerByteOf(peer) > 0)) return []
  const history = (ramBytes: number): string => formatBytes(Number((ramBytes / ramPerByteOf(peer)).toPrecision(2)))
  return [
    `${peer.server} would outgrow Millrace's whole memory budget at about ${history(ours.figures!.budgetBytes)} of ` +
      `history, and this host's memory at about ${history(host.memoryBytes)}.`,
  ]
}

function memorySentencesOf(run: NvmeRun): string[] {
  const log = sizedLogOf(run).filter(({ figures }) => figures !== undefined)
  const ours = log.find(isOurs)
  if (ours === undefined) return []
  const ram = ({ figures }: Result): string => formatBytes(figures!.replayRamMb * 1e6)
  const others = log.filter(each => each !== ours).map(each => `${each.server} needed ${ram(each)}`)
  const replayed = `Millrace replayed ${formatBytes(ours.figures!.logBytes)} of history with ${ram(ours)} of RAM`
  const where = others.length > 0 ? `, where ${LIST.format(others)}` : ''
  return [`${replayed}${where}.`, ...reachOf(run, ours, log.find(holdsAllInRam))]
}

function leaningOf(all: readonly Comparison[]): string {
  const [ahead, behind, level] = SIDES.map(side => all.filter(each => each.side === side).length)
  if (2 * ahead > all.length) return 'mostly faster than'
  if (2 * behind > all.length) return 'mostly slower than'
  if (2 * level > all.length || ahead + behind === 0) return 'mostly level with'
  return ahead > 0 && behind > 0
    ? 'partly faster and partly slower than'
    : `at times ${ahead > 0 ? 'faster' : 'slower'} than`
}

function summaryOf(run: NvmeRun): string {
  const peers = peersOf(run).filter(peer => compare(run, peer).length > 0)
  const leanings = peers.map(peer => leaningOf(compare(run, peer)))
  const clauses = unique(leanings).map(each => `${each} ${LIST.format(peers.filter((_, i) => leanings[i] === each))}`)
  const speed = peers.length === 0 ? 'No speed was compared with a peer.' : `Millrace was ${clauses.join(', and ')}.`
  return [...memorySentencesOf(run), speed].join(' ')
}

function alarmsOf(run: NvmeRun): string[] {
  const alarms: string[] = []
  const measured = run.results.filter(({ state }) => state === 'measured')
  const ofResults = measured.map(result => doubtsAbout(run, result))
  const doubts = [...ofResults.flat(), ...doubtsAboutLimits(run)].sort((a, b) => b.size - a.size)
  if (doubts.length > 0) {
    const worst = unique(doubts.map(({ sign }) => sign))
      .sort()
      .map(sign => doubts.find(doubt => doubt.sign === sign)!.text)
    const marked = ofResults.filter(some => some.length > 0).length
    const some = marked === measured.length ? 'its results' : `${marked} of ${measured.length} results`
    const what = marked === 0 ? "the device's limits" : some
    alarms.push(
      `This run was disturbed, so do not rely on ${what} (marked ${MARK}). ` +
        `At worst, ${worst.join('; ')}. Repeat it on a quiet machine.`,
    )
  }
  const failed = run.results.filter(result => isOurs(result) && result.state === 'failed')
  if (failed.length > 0) alarms.push(`Millrace failed in ${casesIn(failed)}, which the comparisons leave out.`)
  if (!run.isFinished) {
    const steps = run.results.filter(({ state }) => state !== 'skipped')
    const done = steps.filter(({ state }) => state !== 'waiting').length
    alarms.push(`This run has not reached its end. The verdict covers only ${done} of its ${steps.length} steps.`)
  }
  return alarms
}

export function verdictOf(run: NvmeRun): Verdict {
  const { date, revision, host, scale } = run
  const [chosen, all] = [run.captions, CASES].map(cases => Object.keys(cases).length)
  const models =
    unique(host.disks.map(({ name, model }) => model ?? `the disk ${name}`)).join(', ') || 'an unknown disk'
  return {
    subject:
      `${coresOf(host)}, ${gib(host.memoryBytes)} of memory and ${models}. ` +
      `Revision ${revision}, measured once on ${date}, with the clients on the same machine.`,
    alarms: alarmsOf(run),
    notes: [
      ...run.notes,
      ...(chosen < all ? [`Only ${chosen} of the ${all} cases ${chosen === 1 ? 'was' : 'were'} chosen.`] : []),
      ...(scale < 1 ? [`At --scale ${scale}, warming up weighs more than in a full run.`] : []),
    ],
    summary: summaryOf(run),
    footprint: footprintOf(run),
    standings: peersOf(run).map(peer => standingOf(run, peer)),
    key:
      `2× is twice the rate, or half the time. Differences of up to ${Math.round(100 * (NOISE - 1))} % are noise and ` +
      'count as level, as do those of up to 3× in a p99. Redis and Valkey serve a replay from RAM.',
  }
}

export function verdictText({ alarms, notes, summary, footprint, standings, key }: Verdict): string {
  const peers = standings.map(({ title, sentences, gaps }) =>
    [`${title}:`, ...sentences.map(({ opening, rest }) => `${opening} ${rest}`), ...gaps].join('\n  '),
  )
  const sizes =
    footprint.rows.length > 0
      ? [table(footprint.head, footprint.rows), footprint.remark]
      : [`RAM and disk: ${footprint.remark}`]
  const texts = ['The verdict', ...alarms, notes.join(' '), summary, ...sizes, ...peers, peers.length > 0 ? key : '']
  return texts.filter(Boolean).join('\n\n')
}
