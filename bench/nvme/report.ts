// The report of the NVMe benchmark, as one page that needs no other file.

import { formatNumber } from '../harness/output.js'
import { svg } from '../harness/svg.js'
import { COLORS } from '../suite/plots.js'
import { CASES } from './cases.js'
import type { Case } from './cases.js'
import { deviceShareOf, doubtsAbout, doubtsAboutLimits, MARK, NOISE } from './doubts.js'
import { hostRows } from './host.js'
import { limitRows } from './limits.js'
import type { NvmeRun, Result } from './results.js'
import { verdictOf } from './verdict.js'
import type { Footprint, Standing, Verdict } from './verdict.js'

const WIDTH = 1180
const LABELS_WIDTH = 170
const STYLE = `body { font: 14px/1.4 system-ui, sans-serif; color: #222; background: #fff; max-width: ${WIDTH}px;
  margin: 14px auto; padding: 0 1em; overflow-wrap: anywhere }
h1 { font-size: 22px; margin: 0 } h2 { font-size: 18px; margin: 1.8em 0 0.2em } h3 { font-size: 15px; margin: 0 }
p { margin: 0.35em 0 } svg { max-width: 100%; height: auto }
table { border-collapse: collapse; width: 100%; margin: 0.4em 0; overflow-wrap: normal }
th, td { border-bottom: 1px solid #ddd; padding: 3px 12px 3px 0; text-align: left }
.facts td { overflow-wrap: anywhere } .figures td:first-child { white-space: nowrap }
.figures :is(th, td) + :is(th, td) { text-align: right } .facts td:first-child { width: 45% }
.note, .alarm { background: #fff4d6; border-left: 4px solid #e69f00; padding: 4px 10px }
.alarm { background: #fde7e4; border-color: #c0392b; white-space: pre-line }
.absent { color: #666; white-space: pre-wrap } .small { color: #555; font-size: 12.5px }
.lead { font-size: 16px; margin: 0.5em 0 } #verdict h2 { font-size: 16px; margin: 0.6em 0 0.2em }
.peers { display: grid; grid-template-columns: repeat(auto-fit, minmax(300px, 1fr)); gap: 10px }
.peers div { border: 1px solid #ddd; border-radius: 6px; padding: 6px 10px; font-size: 13.5px }
.peers span { color: #666; font-size: 12px; white-space: nowrap }
.ahead b { color: #14703c } .behind b { color: #b02a1c } .level b { color: #555 }`

const escaped = (text: string): string => text.replace(/[&<>"']/g, char => `&#${char.charCodeAt(0)};`)
const element = (tag: string, text: string, className?: string): string =>
  `<${tag}${className === undefined ? '' : ` class="${className}"`}>${escaped(text)}</${tag}>`

function table(className: string, head: readonly string[], rows: readonly (readonly string[])[]): string {
  const row = (tag: string, cells: readonly string[]): string => `<tr>${cells.map(c => element(tag, c)).join('')}</tr>`
  return `<table class="${className}">${row('th', head)}${rows.map(cells => row('td', cells)).join('')}</table>`
}

/** One cell for each column of a measured result, and one for the share of the device's limit if the case has one. */
export function cellsOf(run: NvmeRun, result: Result): [title: string, value: string][] {
  const { columns, bound } = CASES[result.name]
  const cells = columns.map(({ title, figure }): [string, string] => [title, formatNumber(result.figures![figure])])
  return bound
    ? [...cells, [`Share of the device's ${bound.limit}, %`, formatNumber(100 * deviceShareOf(run, result))]]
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

function section(run: NvmeRun, name: string): string[] {
  const results = run.results.filter(result => result.name === name)
  const parts = [element('h2', CASES[name].title), element('p', run.captions[name])]
  const measured = results.filter(({ figures }) => figures !== undefined)
  if (measured.length > 0) {
    const rows = measured.map(result => [
      result.server + (doubtsAbout(run, result).length > 0 ? ` ${MARK}` : ''),
      ...cellsOf(run, result).map(([, value]) => value),
    ])
    const head = ['Server', ...cellsOf(run, measured[0]).map(([title]) => title)]
    parts.push(plot(CASES[name], measured), table('figures', head, rows))
  }
  const remarks = results.flatMap(result => {
    const doubts = doubtsAbout(run, result).map(({ text }) => text)
    return doubts.length > 0 ? `${MARK} ${result.server}: ${doubts.join('; ')}.` : []
  })
  if (remarks.length > 0) parts.push(element('p', remarks.join('\n'), 'alarm'))
  for (const result of results) {
    const share = deviceShareOf(run, result)
    if (share > 1 && share <= NOISE) {
      parts.push(element('p', `${result.server} is at the limit: its share is within the noise of 100 %.`, 'small'))
    }
    if (result.figures === undefined) parts.push(element('p', `${result.server}: ${result.reason}`, 'absent'))
  }
  return parts
}

function limitsSection(run: NvmeRun): string[] {
  if (run.limits.length === 0) return [element('p', 'Not measured.', 'absent')]
  const head = ['fio', 'Before the cases', 'After the cases'].slice(0, 1 + run.limits.length)
  return [
    table('facts', head, limitRows(run.limits)),
    element('p', 'A share of the device refers to the best value of its limit.', 'small'),
    ...doubtsAboutLimits(run).map(({ text }) => element('p', `${MARK} Disturbed: ${text}.`, 'alarm')),
  ]
}

function card({ title, sentences, gaps }: Standing): string {
  const lines = sentences.map(
    ({ side, opening, rest }) =>
      `<p class="${side}">${element('b', opening)} ${escaped(rest).replace(/\(.*?\)/g, '<span>$&</span>')}</p>`,
  )
  return `<div>${element('h3', title)}${lines.join('')}${gaps.map(gap => element('p', gap, 'small')).join('')}</div>`
}

function footprintSection({ head, rows, remark }: Footprint): string[] {
  return [...(rows.length > 0 ? [table('sizes', head, rows)] : []), element('p', remark, 'small')]
}

function firstScreen({ subject, alarms, notes, summary, footprint, standings, key }: Verdict): string[] {
  return [
    '<section id="verdict">',
    element('h1', 'Millrace on this host'),
    element('p', subject, 'small'),
    ...alarms.map(alarm => element('p', alarm, 'alarm')),
    ...(notes.length > 0 ? [element('p', notes.join(' '), 'note')] : []),
    element('p', summary, 'lead'),
    element('h2', 'RAM and disk for a GB of history'),
    ...footprintSection(footprint),
    ...(standings.length > 0
      ? [element('h2', 'Speed'), `<div class="peers">${standings.map(card).join('')}</div>`, element('p', key, 'small')]
      : []),
    '</section>',
  ]
}

export function reportHtml(run: NvmeRun): string {
  return [
    '<!doctype html><html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">',
    `<title>Millrace on this host</title><style>${STYLE}</style>`,
    ...firstScreen(verdictOf(run)),
    element('h2', 'The host'),
    element('p', 'Each server has its default settings. Redis and Valkey have their append-only file on.'),
    table('facts', ['Fact', 'Value'], hostRows(run.host)),
    element('h2', 'The limits of the device'),
    ...limitsSection(run),
    ...Object.keys(run.captions).flatMap(name => section(run, name)),
    '</html>\n',
  ].join('\n')
}
