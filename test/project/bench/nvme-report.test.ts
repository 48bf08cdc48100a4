import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Figures } from '../../../bench/harness/figures.js'
import { CASES } from '../../../bench/nvme/cases.js'
import { describeHost } from '../../../bench/nvme/host.js'
import type { Load } from '../../../bench/nvme/load.js'
import { reportHtml } from '../../../bench/nvme/report.js'
import { readNvmeRun } from '../../../bench/nvme/results.js'
import type { NvmeRun, Result } from '../../../bench/nvme/results.js'
import { verdictOf, verdictText } from '../../../bench/nvme/verdict.js'
import { tempDir } from '../../support/temp-dir.js'

const LIMITS = {
  writeBytesPerS: 1e9,
  readsPerS: 1e5,
  readJobs: 4,
  readsBesideWritesPerS: 1e4,
  sequentialReadBytesPerS: 2e9,
  syncMs: 1,
}
const QUIET: Load = {
  seconds: 10,
  cores: 2,
  stolenSeconds: 0.5,
  userSeconds: 15,
  ownUserSeconds: 14,
  readBytes: 1e9,
  ownReadBytes: 1e9,
  writtenBytes: 2.4e9,
  ownWrittenBytes: 2e9,
}
const LOG = {
  logBytes: 2e9,
  emptyRamBytes: 10e6,
  budgetBytes: 1e9,
  addMibPerS: 100,
  replayMibPerS: 100,
  seekMibPerS: 100,
}
const SERVERS = { millrace: 'Millrace, Node 24', redis: 'Redis 8', kvrocks: 'Kvrocks 2' }

function resultOf(
  name: string,
  kind: keyof typeof SERVERS,
  outcome: Figures | Result['state'],
  load?: Partial<Load>,
): Result {
  const step = { name, kind, server: SERVERS[kind] }
  if (typeof outcome === 'string') return { ...step, state: outcome, reason: 'A reason.' }
  return { ...step, state: 'measured', figures: outcome, load: { ...QUIET, ...load } }
}

function runOf(results: Result[], rest?: Partial<NvmeRun>): NvmeRun {
  const captions = Object.fromEntries(results.map(({ name }) => [name, CASES[name].describe(1)]))
  const conditions = {
    date: '2030-01-01',
    revision: 'r',
    build: '0',
    scale: 1,
    host: { ...describeHost('.'), memoryBytes: 12e9 },
    notes: [],
  }
  return {
    benchmark: 'nvme',
    version: 2,
    ...conditions,
    captions,
    limits: [LIMITS, LIMITS],
    results,
    isFinished: true,
    ...rest,
  }
}

const textOf = (run: NvmeRun): string => verdictText(verdictOf(run))

t.test('the verdict says where Millrace is ahead, behind and level, and what a GB takes', async t => {
  const ours = { ...LOG, replayRamMb: 200, diskPerByte: 0.4 }
  const run = runOf([
    resultOf('log-200', 'millrace', { ...ours, replayRamMb: 1, addMibPerS: 300, seekMibPerS: 50 }),
    resultOf('log-200', 'redis', LOG),
    resultOf('log-1k', 'millrace', { ...ours, addMibPerS: 150, replayMibPerS: 119, seekMibPerS: 85 }),
    resultOf('log-1k', 'redis', { ...LOG, replayRamMb: 2410, diskPerByte: 0.7 }),
    resultOf('live', 'millrace', { cpuUs: 40, p99Ms: 5 }),
    resultOf('live', 'redis', { cpuUs: 10, p99Ms: 2 }),
  ])
  const { alarms, summary, standings, footprint } = verdictOf(run)
  t.same(alarms, [])
  t.equal(
    summary,
    'Millrace replayed 2 GB of history with 200 MB of RAM, where Redis 8 needed 2.41 GB. ' +
      "Redis 8 would outgrow Millrace's whole memory budget at about 830 MB of history, and this host's memory at " +
      'about 10 GB. Millrace was partly faster and partly slower than Redis 8.',
  )
  t.same(
    standings[0].sentences.map(({ opening, rest }) => `${opening} ${rest}`),
    [
      'Millrace is ahead in bulk adds (1.5–3.0×).',
      'Millrace is behind in CPU time of a live group (4.0×) and random reads (2.0×, 1 of 2 logs).',
      'They are level in cold replay, random reads (1 of 2 logs) and p99 of a live group.',
    ],
  )
  t.match(footprint.rows, [
    ['Millrace', '200 MB', /^Not proportional.*fixed budget of 1 GB/, '400 MB'],
    ['Redis 8', '2.41 GB', /^1.2 GB/, '700 MB'],
  ])
  t.notMatch(reportHtml(run), /†|NaN|undefined/)
})

t.test('the verdict claims nothing about what was not measured', async t => {
  const alone = textOf(runOf([resultOf('synced-one', 'millrace', { perS: 900 })]))
  for (const part of [
    `Only 1 of the ${Object.keys(CASES).length} cases`,
    'No speed was compared',
    'RAM and disk: Not measured',
  ])
    t.match(alone, part)
  const results = [
    resultOf('log-1k', 'millrace', { ...LOG, replayRamMb: 200, diskPerByte: 0.4 }),
    resultOf('log-1k', 'redis', 'skipped'),
    resultOf('log-1k', 'kvrocks', 'failed'),
    resultOf('live', 'millrace', 'failed'),
    resultOf('live', 'redis', { cpuUs: 10 }),
    resultOf('live', 'kvrocks', 'skipped'),
    resultOf('restart', 'millrace', { recoveredMs: 1 }),
    resultOf('restart', 'redis', 'waiting'),
  ]
  const text = textOf(runOf(results, { isFinished: false }))
  t.notMatch(text, /ahead|behind|NaN|undefined/)
  for (const part of [
    'Millrace failed in live',
    'covers only 5 of its 6 steps',
    '| Redis 8 | Not measured | It would not fit in memory |',
    'Redis 8 skipped log-1k, as the data would not fit',
    'Kvrocks 2 failed in log-1k',
    'Kvrocks 2 skipped live, which it does not support',
  ])
    t.match(text, part)
})

t.test('each sign of a disturbance is on the first screen, and beside its figures', async t => {
  const synced = (perS: number, load?: Partial<Load>) => [
    resultOf('synced-one', 'millrace', { perS }, load),
    resultOf('synced-one', 'redis', { perS: 400 }),
  ]
  const log = resultOf('log-1k', 'millrace', LOG, { writtenBytes: 2.5e9 + 1000 * 2 ** 20 })
  const runs = {
    'other processes took 30 % of the CPU': runOf(synced(900, { userSeconds: 20 })),
    'the hypervisor took 25 % of the CPU': runOf(synced(900, { stolenSeconds: 5 })),
    'other processes used the disk at 50 MiB/s': runOf(synced(900, { readBytes: 1e9 + 500 * 2 ** 20 })),
    'other processes used the disk at 100 MiB/s': runOf([log]),
    'a share of 382 % of the device': runOf(synced(3820)),
    'syncs were 2.5 times slower after the cases': runOf(synced(900), { limits: [LIMITS, { ...LIMITS, syncMs: 2.5 }] }),
  }
  for (const [sign, run] of Object.entries(runs)) {
    const [firstScreen, details] = reportHtml(run).split('</section>')
    t.match(firstScreen, new RegExp(`This run was disturbed.*${sign}`))
    t.match(details, new RegExp(`<td>Millrace, Node 24 †</td>.*\\n.*† Millrace, Node 24: .*${sign}`))
  }
  t.match(
    textOf(runOf(synced(900, { userSeconds: 20 }))),
    /1 of 2 results[^]*mostly faster than Redis 8[^]*single synced adds† \(2.3×\)/,
  )
  const ownSteal = { limits: [{ ...LIMITS, load: { ...QUIET, stolenSeconds: 8 } }] }
  t.same(verdictOf(runOf(synced(900, { stolenSeconds: 3 }), ownSteal)).alarms, [])
  const ownJournal = runOf(synced(1100, { writtenBytes: 20e9 }))
  t.same(verdictOf(ownJournal).alarms, [])
  t.match(reportHtml(ownJournal), 'within the noise of 100 %')
})

t.test('captions state the sizes of the scale', async t => {
  t.match(CASES['log-1k'].describe(0.02), 'add 20 MB to 8 streams')
  t.match(CASES['log-many'].describe(0.001), 'add 20 MB to 20,000 streams', 'each stream gets an entry')
  t.match(CASES['take-over'].describe(0.001), ' 2,000 pending')
  t.match(CASES['queue-library'].describe(0.02), ' 1,000 messages')
  for (const [name, each] of Object.entries(CASES)) t.not(each.describe(0.02), each.describe(1), name)
})

t.test('the report has plots, needs no other file, and keeps text as text', async t => {
  const text = '<script>&'
  const results = [
    { ...resultOf('synced-one', 'millrace', { perS: 500, cpuUs: NaN }), server: text },
    { ...resultOf('synced-one', 'redis', { perS: 100 }, { userSeconds: 20 }), server: `${text}2` },
    { ...resultOf('synced-one', 'kvrocks', 'failed'), reason: text },
  ]
  const disks = [{ name: text, model: text, transport: text, writeCache: text }]
  const host = { ...describeHost('.'), dir: text, disks }
  const html = reportHtml(runOf(results, { revision: text, host, notes: [text], captions: { 'synced-one': text } }))
  t.notMatch(html, /<script|NaN|undefined|\b(src|href)=/)
  t.equal(html.match(/<svg/g)?.length, 1)
  t.match(html, '<td>500</td><td>-</td><td>50</td>')
})

t.test('a figure that is missing in run.json stays missing, and another file is refused', async t => {
  const file = join(tempDir(t), 'run.json')
  writeFileSync(file, JSON.stringify(runOf([resultOf('log-1k', 'redis', { ...LOG, readBytesPerS: NaN })])))
  t.ok(Number.isNaN(readNvmeRun(file).results[0].figures!.readBytesPerS))
  for (const text of ['null', '{"benchmark":"nvme"}', '{']) {
    writeFileSync(file, text)
    t.throws(() => readNvmeRun(file), /run.json (is not a run.json|cannot be read)/)
  }
})
