// The results of a run as Markdown.

import type { Figures } from '../harness/figures.js'
import { formatNumber, table } from '../harness/output.js'
import { measured } from './results.js'
import type { Conditions, Run, Section, StepResult } from './results.js'

type Column = readonly [heading: string, cell: (point: Figures, step: StepResult) => string]

export const MIB = 2 ** 20

/** Rounds down, so that only a whole is 100 %. */
export function formatShare(share: number): string {
  return `${Math.floor(share * 1000 + 1e-6) / 10} %`
}

const ratio = (value: number): string => (Number.isFinite(value) ? value.toFixed(2) : '-')
const figure = (heading: string, name: string, unit = 1): Column => [heading, point => formatNumber(point[name], unit)]
const share = (heading: string, name: string): Column => [heading, point => formatShare(point[name])]
const caseName = (heading: string): Column => [heading, (_, step) => step.name]
const SERVER_AND_SHARE: Column = [
  'Server',
  ({ done }, { server }) => (done < 1 ? `${server} (${formatShare(done)} done)` : server),
]
const LATENCY = [figure('p50, ms', 'p50Ms'), figure('p99, ms', 'p99Ms')]

function tabulate(steps: readonly StepResult[], columns: readonly Column[]): string {
  const rows = steps.flatMap(step => step.points.map(point => columns.map(([, cell]) => cell(point, step))))
  return table(
    columns.map(([heading]) => heading),
    rows,
  )
}

function workloads(steps: readonly StepResult[]): string[] {
  const cpuRatio = (heading: string, cost: string): Column => [
    heading,
    (point, { name, kind }) => {
      if (kind !== 'millrace') return ''
      const peers = steps.filter(step => step.name === name && step.kind !== 'millrace')
      const value = Math.min(...peers.map(({ points }) => points[0][cost])) / point[cost]
      return Number.isFinite(value) ? `**${ratio(value)}**` : '-'
    },
  ]
  const hasSteady = steps.some(({ points }) => 'steadyCpuUs' in points[0])
  const names = [...new Set(steps.map(({ name }) => name))]
  const deviceBytes = steps.map(({ points }) => points[0].deviceBytes).filter(bytes => bytes !== undefined)
  const blocks = [
    "*CPU ratio* is the best peer's CPU time divided by Millrace's: below 1, Millrace loses." +
      (hasSteady ? ' *Steady* is the CPU time in the later passes, and all other figures are of the first.' : ''),
    tabulate(
      names.flatMap(name => steps.filter(step => step.name === name)),
      [
        caseName('Workload'),
        SERVER_AND_SHARE,
        figure('Operations/s', 'perS'),
        figure('CPU, µs', 'cpuUs'),
        cpuRatio('CPU ratio', 'cpuUs'),
        ...(hasSteady ? [figure('Steady, µs', 'steadyCpuUs'), cpuRatio('Steady ratio', 'steadyCpuUs')] : []),
        ...LATENCY,
        figure('Memory, MiB', 'peakBytes', MIB),
        figure('Written, MiB', 'writtenBytes', MIB),
        ...(deviceBytes.length > 0 ? [figure('To device, MiB', 'deviceBytes', MIB)] : []),
        figure('On disk, MiB', 'diskBytes', MIB),
      ],
    ),
  ]
  if (!deviceBytes.every(Number.isFinite)) {
    blocks.push('*To device* is not available: the data directory is not on a block device with I/O statistics.')
  }
  const drains = steps.filter(({ name }) => name === 'drain')
  if (drains.length === 0) return blocks
  return [
    ...blocks,
    'Before *drain*, the backlog is filled and the server restarts after `kill -9` with a cold file cache. ' +
      (deviceBytes.length > 0
        ? '*Written* counts from that restart; *To device* includes the fill.'
        : 'Bytes written count from that restart.'),
    tabulate(drains, [
      SERVER_AND_SHARE,
      figure('Fill, entries/s', 'fillPerS'),
      figure('Restart, s', 'restartMs', 1000),
    ]),
  ]
}

function latency(steps: readonly StepResult[]): string[] {
  const rates = [figure('Offered/s', 'rate'), figure('Delivered/s', 'perS')]
  const cpu = [
    figure('CPU, µs', 'cpuUs'),
    share('Client CPU', 'clientCpuShare'),
    figure('Append p99, ms', 'appendP99Ms'),
  ]
  return [tabulate(steps, [SERVER_AND_SHARE, ...rates, ...LATENCY, ...cpu])]
}

function comparisons(steps: readonly StepResult[]): string[] {
  return [
    'These are steady figures. Below a ratio of 1, Millrace loses.',
    tabulate(steps, [
      caseName('Case'),
      ['Peer', (_, step) => step.server],
      figure('Millrace, /s', 'perS'),
      figure('Peer, /s', 'peerPerS'),
      ['Throughput ratio', point => `**${ratio(point.perS / point.peerPerS)}**`],
      figure('Millrace CPU, µs', 'cpuUs'),
      figure('Peer CPU, µs', 'peerCpuUs'),
      ['CPU ratio', point => ratio(point.peerCpuUs / point.cpuUs)],
    ]),
  ]
}

const SECTIONS: readonly [Section, title: string, blocks: (steps: readonly StepResult[]) => string[]][] = [
  ['workloads', 'Whole workloads', workloads],
  ['latency', 'Latency against offered load', latency],
  ['libraries', 'Libraries', comparisons],
  ['commands', 'Single commands', comparisons],
]

function origin({ repeats = 1, revision, date, machine, storage }: Conditions): string {
  const source = repeats > 1 ? `Medians of ${repeats} runs` : 'One run'
  return `${source} of commit ${revision} on ${date}: ${machine}, ${storage}.`
}

/** Each note once, naming its cases unless it holds for all. */
function notes(steps: readonly StepResult[], noteOf: (step: StepResult) => string | undefined): string[] {
  return [...new Set(steps.flatMap(step => noteOf(step) ?? []))].map(note => {
    const noted = steps.filter(step => noteOf(step) === note)
    return noted.length === steps.length
      ? note
      : `${[...new Set(noted.map(({ name }) => `*${name}*`))].join(', ')}: ${note}`
  })
}

/** @param plots for each section that has a plot, the link to it */
export function resultsMarkdown(run: Run, plots: Partial<Record<Section, string>> = {}): string {
  const blocks = [origin(run)]
  for (const [section, title, blocksOf] of SECTIONS) {
    const all = run.steps.filter(step => step.section === section)
    if (all.length === 0) continue
    blocks.push(`### ${title}`)
    blocks.push(
      ...notes(all, ({ earlier }) =>
        earlier === undefined || origin(earlier) === origin(run) ? undefined : origin(earlier),
      ),
      ...notes(all, ({ scale }) =>
        scale === 1 ? undefined : `Run at **${formatNumber(100 * scale)} %** of the full size.`,
      ),
    )
    if (plots[section] !== undefined) blocks.push(`![${title}](${plots[section]})`)
    const steps = measured(run, section)
    if (steps.length > 0) blocks.push(blocksOf(steps).join('\n\n'))
    const failures = all.flatMap(({ name, server, error }) =>
      error === undefined ? [] : `- No result for *${name}* with ${server}: \`${error.replaceAll('`', "'")}\``,
    )
    if (failures.length > 0) blocks.push(failures.join('\n'))
  }
  return `${blocks.join('\n\n')}\n`
}
