// The plots of a run, as SVG.

import type { BarSeriesOption, LineSeriesOption } from 'echarts'
import { formatNumber } from '../harness/output.js'
import { MILLRACE, PEER, svg } from '../harness/svg.js'
import { measured } from './results.js'
import type { Run, Section, ServerKind, StepResult } from './results.js'
import { MIB } from './tables.js'

const WIDTH = 960
export const COLORS: Record<ServerKind, string> = {
  millrace: MILLRACE,
  redis: PEER,
  valkey: '#e69f00',
  kvrocks: '#7f7f7f',
  rabbitmq: '#8e6bb8',
}
const PALE_MILLRACE = '#8cc5d0'
const TITLE_STYLE = { fontSize: 13 }
const LEGEND = { top: 8, left: 'center', itemGap: 32 }

const distinct = (names: string[]): string[] => [...new Set(names)]

function workloadsPlot(steps: readonly StepResult[]): string {
  const panels = [
    { text: 'Server CPU per operation, µs', figure: 'cpuUs', unit: 1 },
    { text: 'p99 latency, ms', figure: 'p99Ms', unit: 1 },
    { text: 'Peak memory, MiB', figure: 'peakBytes', unit: MIB },
  ]
  const names = distinct(steps.map(({ name }) => name))
  const servers = distinct(steps.map(({ server }) => server))
  const bars = (server: string, panel: number): BarSeriesOption => {
    const { figure, unit } = panels[panel]
    const own = steps.filter(step => step.server === server)
    const data = names.map(name => {
      const point = own.find(step => step.name === name)?.points[0]
      const absent = own[0].kind === 'rabbitmq' ? '' : 'no result'
      const text =
        point === undefined ? absent : formatNumber(point[figure], unit) + (point.done < 1 ? ' (partial)' : '')
      return { value: (point?.[figure] ?? 0) / unit, label: { formatter: text } }
    })
    const color = own[0].kind === 'millrace' && server !== servers[0] ? PALE_MILLRACE : COLORS[own[0].kind]
    const label = { show: true, position: 'right', fontSize: 10 } as const
    return { type: 'bar', name: server, color, xAxisIndex: panel, yAxisIndex: panel, label, data }
  }
  const leftOf = (panel: number): number => 70 + 295 * panel
  return svg(WIDTH, 90 + names.length * (16 * servers.length + 20), {
    legend: LEGEND,
    title: panels.map(({ text }, i) => ({ text, left: leftOf(i) - 5, top: 42, textStyle: TITLE_STYLE })),
    grid: panels.map((_, i) => ({ left: leftOf(i), width: 220, top: 72, bottom: 18 })),
    xAxis: panels.map((_, gridIndex) => ({ gridIndex, type: 'value', show: false, max: 'dataMax' })),
    yAxis: panels.map((_, gridIndex) => ({
      gridIndex,
      type: 'category',
      data: names,
      inverse: true,
      axisLabel: { show: gridIndex === 0 },
    })),
    series: panels.flatMap((_, panel) => servers.map(server => bars(server, panel))),
  })
}

function latencyPlot(steps: readonly StepResult[]): string {
  const panels = ['p50', 'p99']
  const line = ({ server, kind, points }: StepResult, panel: number): LineSeriesOption => ({
    type: 'line',
    name: server,
    color: COLORS[kind],
    xAxisIndex: panel,
    yAxisIndex: panel,
    data: points.map(point => [point.rate, point[`${panels[panel]}Ms`]]),
  })
  const leftOf = (panel: number): number => 65 + 475 * panel
  const rateAxis = { type: 'value', name: 'Offered messages/s', nameLocation: 'middle', nameGap: 30 } as const
  return svg(WIDTH, 400, {
    legend: LEGEND,
    title: panels.map((name, i) => ({
      text: `${name} delivery latency, ms`,
      left: leftOf(i),
      top: 42,
      textStyle: TITLE_STYLE,
    })),
    grid: panels.map((_, i) => ({ left: leftOf(i), width: 380, top: 78, bottom: 55 })),
    xAxis: panels.map((_, gridIndex) => ({ gridIndex, ...rateAxis })),
    yAxis: panels.map((_, gridIndex) => ({ gridIndex, type: 'log', minorSplitLine: { show: true } })),
    series: panels.flatMap((_, panel) => steps.map(step => line(step, panel))),
  })
}

/** Bars start at 1 on a logarithmic axis, so that a win and a loss by the same factor are equally long. */
function ratiosPlot(steps: readonly StepResult[]): string {
  const points = steps.map(({ points }) => points[0])
  const throughput = points.map(point => point.perS / point.peerPerS)
  const cpu = points.map(point => point.peerCpuUs / point.cpuUs)
  const max = Math.ceil(0.2 + Math.max(...[...throughput, ...cpu].map(ratio => Math.abs(Math.log2(ratio)))))
  const bars = (name: string, color: string, ratios: number[]): BarSeriesOption => ({
    type: 'bar',
    name,
    color,
    data: ratios.map(ratio => ({
      value: Math.log2(ratio),
      label: { show: true, position: ratio < 1 ? 'left' : 'right', fontSize: 10, formatter: ratio.toFixed(2) },
    })),
  })
  const text = `Millrace relative to ${distinct(steps.map(({ server }) => server)).join(', ')}; higher is better`
  return svg(WIDTH, 80 + 36 * steps.length, {
    title: { text, left: 10, top: 8, textStyle: TITLE_STYLE },
    legend: { ...LEGEND, left: WIDTH - 360 },
    grid: { left: 200, right: 40, top: 45, bottom: 35 },
    xAxis: {
      type: 'value',
      min: -max,
      max,
      interval: 1,
      axisLabel: { formatter: (power: number) => formatNumber(2 ** power) },
    },
    yAxis: { type: 'category', inverse: true, data: steps.map(({ name }) => name) },
    series: [bars('Throughput', MILLRACE, throughput), bars('Operations per CPU second', PALE_MILLRACE, cpu)],
  })
}

const PLOTS = [
  ['workloads', workloadsPlot],
  ['latency', latencyPlot],
  ['libraries', ratiosPlot],
  ['commands', ratiosPlot],
] as const

/** The image is undefined for a section without results. */
export function plotsOf(run: Run): [Section, image: string | undefined][] {
  return PLOTS.map(([section, draw]) => {
    const steps = measured(run, section)
    return [section, steps.length === 0 ? undefined : draw(steps)]
  })
}
