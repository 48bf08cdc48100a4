// Plots the figures of a backlog over the number of its streams, with one line for each server.

import type { Figures } from '../harness/figures.js'
import { MILLRACE, PEER, svg } from '../harness/svg.js'

export interface Point {
  readonly server: string
  readonly keys: number
  readonly figures: Figures
}

const COLOURS: Readonly<Record<string, string>> = { millrace: MILLRACE, redis: PEER, kvrocks: '#7f8c8d' }
const PANELS = [
  ['steadyPerS', 'Adds/s'],
  ['amplification', 'Bytes written for each byte added'],
  ['drainPerS', 'Reads and acknowledgements/s'],
] as const
const PANEL_WIDTH = 340

export function plotOf(points: readonly Point[]): string {
  const servers = [...new Set(points.map(({ server }) => server))]
  return svg(PANELS.length * PANEL_WIDTH, 340, {
    legend: { bottom: 0 },
    title: PANELS.map(([, text], i) => ({ text, top: 4, left: i * PANEL_WIDTH + 55, textStyle: { fontSize: 13 } })),
    grid: PANELS.map((_, i) => ({ left: i * PANEL_WIDTH + 60, width: PANEL_WIDTH - 95, top: 40, bottom: 75 })),
    xAxis: PANELS.map((_, gridIndex) => ({
      gridIndex,
      type: 'log',
      name: 'streams',
      nameLocation: 'middle',
      nameGap: 26,
      axisLabel: { formatter: (value: number) => value.toLocaleString('en', { notation: 'compact' }) },
    })),
    yAxis: PANELS.map((_, gridIndex) => ({ gridIndex, type: 'value' })),
    series: PANELS.flatMap(([figure], i) =>
      servers.map(name => ({
        name,
        type: 'line' as const,
        color: COLOURS[name],
        xAxisIndex: i,
        yAxisIndex: i,
        data: points.filter(({ server }) => server === name).map(({ keys, figures }) => [keys, figures[figure]]),
      })),
    ),
  })
}
