// The results of the NVMe benchmark, and their report as one page that needs no other file.

import type { Figures } from '../harness/figures.js'
import { formatNumber } from '../harness/output.js'
import { svg } from '../harness/svg.js'
import { COLORS } from '../suite/plots.js'
import type { Conditions, ServerKind } from '../suite/results.js'
import { CASES } from './cases.js'
import type { Case } from './cases.js'
import { hostRows } from './host.js'
import type { Host } from './host.js'
import type { Limits } from './limits.js'

export interface Result {
  readonly name: string
  readonly server: string
  readonly kind: ServerKind
  /** A case that the device bounds also has `deviceShare`. */
  figures?: Figures
  /** Why there are no figures. */
  reason?: string
}

export interface NvmeRun extends Pick<Conditions, 'date' | 'revision' | 'build'> {
  readonly benchmark: 'nvme'
  readonly scale: number
  readonly host: Host
  readonly notes: string[]
  limits?: Limits
  readonly results: Result[]
}

const WIDTH = 960
const LABELS_WIDTH = 170
const STYLE = `body { font: 15px/1.5 system-ui, sans-serif; color: #222; background: #fff; max-width: ${WIDTH}px;
  margin: 2em auto; padding: 0 1em }
h2 { margin: 1.8em 0 0.2em } p { margin: 0.4em 0 } svg { max-width: 100%; height: auto }
table { border-collapse: collapse; width: 100%; margin: 0.6em 0 }
th, td { border-bottom: 1px solid #ddd; padding: 4px 12px 4px 0; text-align: left }
.facts td { overflow-wrap: anywhere } .figures td:first-child { white-space: nowrap }
.figures :is(th, td) + :is(th, td) { text-align: right } .facts td:first-child { width: 45% }
.note { background: #fff4d6; border-left: 4px solid #e69f00; padding: 6px 12px; overflow-wrap: anywhere }
.absent { color: #666; white-space: pre-wrap; overflow-wrap: anywhere }`

const escaped = (text: string): string => text.replace(/[&<>"']/g, char => `&#${char.charCodeAt(0)};`)
const element = (tag: string, text: string, className?: string): string =>
  `<${tag}${className === undefined ? '' : ` class="${className}"`}>${escaped(text)}</${tag}>`

function table(className: string, head: readonly string[], rows: readonly (readonly string[])[]): string {
  const row = (tag: string, cells: readonly string[]): string => `<tr>${cells.map(c => element(tag, c)).join('')}</tr>`
  return `<table class="${className}">${row('th', head)}${rows.map(cells => row('td', cells)).join('')}</table>`
}

export function limitRows(limits: Limits): [limit: string, value: string][] {
  const mib = (bytes: number): string => `${formatNumber(bytes, 2 ** 20)} MiB/s`
  return [
    ['Random reads of 8 KiB, 32 at a time', `${formatNumber(limits.readsPerS)}/s, ${mib(limits.readBytesPerS)}`],
    ['The same reads beside sequential writes', `${formatNumber(limits.readsBesideWritesPerS)}/s`],
    ['Sequential reads of 1 MiB, 8 at a time', mib(limits.sequentialReadBytesPerS)],
    ['Sequential writes of 1 MiB, 8 at a time', mib(limits.writeBytesPerS)],
    ['A write of 4 KiB and its sync', `${formatNumber(limits.syncMs)} ms, ${formatNumber(1000 / limits.syncMs)}/s`],
  ]
}

/** One cell for each column, and one for the share of the device's limit if the case has one. */
export function cellsOf({ columns, bound }: Case, figures: Figures): [title: string, value: string][] {
  const cells = columns.map(({ title, figure }): [string, string] => [title, formatNumber(figures[figure])])
  return bound
    ? [...cells, [`Share of the device's ${bound.limit}, %`, formatNumber(100 * figures.deviceShare)]]
    : cells
}

function plot({ columns }: Case, results: readonly Result[]): string {
  const step = (WIDTH - LABELS_WIDTH) / columns.length
  const leftOf = (panel: number): number => LABELS_WIDTH + step * panel
  const barsOf = (figure: string) =>
    results.map(({ kind, figures }) => ({
      value: Number.isFinite(figures![figure]) ? figures![figure] : 0,
      label: { show: true, position: 'right' as const, formatter: formatNumber(figures![figure]) },
      itemStyle: { color: COLORS[kind] },
    }))
  return svg(WIDTH, 56 + 28 * results.length, {
    title: columns.map(({ title, isMoreBetter }, i) => ({
      text: title,
      subtext: isMoreBetter === true ? 'more is better' : 'less is better',
      left: leftOf(i) - 5,
      top: 2,
      itemGap: 4,
      textStyle: { fontSize: 13 },
    })),
    grid: columns.map((_, i) => ({ left: leftOf(i), width: step - 70, top: 46, bottom: 10 })),
    xAxis: columns.map((_, gridIndex) => ({ gridIndex, type: 'value', show: false, max: 'dataMax' })),
    yAxis: columns.map((_, gridIndex) => ({
      gridIndex,
      type: 'category',
      data: results.map(({ server }) => server),
      inverse: true,
      axisLabel: { show: gridIndex === 0 },
    })),
    series: columns.map(({ figure }, i) => ({ type: 'bar', xAxisIndex: i, yAxisIndex: i, data: barsOf(figure) })),
  })
}

function section(each: Case, results: readonly Result[]): string[] {
  const parts = [element('h2', each.title), element('p', each.description)]
  const measured = results.filter(({ figures }) => figures !== undefined)
  const cells = measured.map(({ figures }) => cellsOf(each, figures!))
  if (measured.length > 0) {
    const rows = measured.map(({ server }, i) => [server, ...cells[i].map(([, value]) => value)])
    parts.push(plot(each, measured), table('figures', ['Server', ...cells[0].map(([title]) => title)], rows))
  }
  const absent = results.filter(({ figures }) => figures === undefined)
  return [...parts, ...absent.map(({ server, reason }) => element('p', `${server}: ${reason}`, 'absent'))]
}

export function reportHtml({ date, revision, scale, host, notes, limits, results }: NvmeRun): string {
  const resultsOf = (name: string): Result[] => results.filter(result => result.name === name)
  const names = [...new Set(results.map(({ name }) => name))]
  const sizes =
    `The cases describe a full run. This run multiplied most sizes and times by ${scale}, ` +
    `which changes the weight of warming up.`
  return [
    '<!doctype html><html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">',
    `<title>Millrace on this host</title><style>${STYLE}</style>`,
    element('h1', 'Millrace on this host'),
    element('p', `Revision ${revision}, measured once on ${date}. The clients ran on the same machine.`),
    element('p', 'Each server has its default settings. Redis and Valkey have their append-only file on.'),
    ...[...notes, ...(scale === 1 ? [] : [sizes])].map(note => element('p', note, 'note')),
    element('h2', 'The host'),
    table('facts', ['Fact', 'Value'], hostRows(host)),
    element('h2', 'The limits of the device'),
    limits ? table('facts', ['fio', 'Result'], limitRows(limits)) : element('p', 'Not measured.', 'absent'),
    ...names.flatMap(name => section(CASES[name], resultsOf(name))),
    '</html>\n',
  ].join('\n')
}
