// A live time-series plot. Its legend shows the newest sample, or the one under the pointer.

import { useEffect, useRef, useState } from 'react'
import type { ReactNode } from 'react'
import uPlot from 'uplot'
import type { Sample } from '../../src/http/api.js'
import { bytes, localTime, MISSING } from '../lib/format.js'
import { useStore } from '../lib/store.js'
import { theme } from '../lib/theme.js'

export interface ChartSpec {
  readonly title: string
  readonly format: (value: number) => string
  /** The first is the headline figure. */
  readonly series: readonly (readonly [key: keyof Sample, label: string])[]
}

/** A canvas cannot use CSS variables. */
const PALETTES = {
  light: { text: '#586776', grid: '#e9edf0', lines: ['#0b7285', '#8452d5', '#c97a00', '#2f9e44', '#d23c3c'] },
  dark: { text: '#98a7b5', grid: '#252f39', lines: ['#56c5d8', '#b79af3', '#f0b849', '#62d08d', '#ff8a85'] },
}
const POWERS_OF_TWO = Array.from({ length: 52 }, (_, power) => 2 ** power)
const TIME_STEPS_MS = [10, 20, 30, 60, 120, 300, 600].map(seconds => seconds * 1000)
const SPAN_MIN_MS = 30_000

function plotOptions(
  { format, series }: ChartSpec,
  palette: typeof PALETTES.light,
): Omit<uPlot.Options, 'width' | 'height'> {
  const axis = { stroke: palette.text, font: '10px Inter, system-ui, sans-serif', ticks: { show: false } }
  return {
    ms: 1,
    padding: [10, 20, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false }, sync: { key: 'overview' } },
    scales: {
      x: {
        range: ({ data: [times] }) => {
          const end = times[times.length - 1] ?? Date.now()
          return [Math.min(times[0] ?? end, end - SPAN_MIN_MS), end]
        },
      },
      y: { range: (_plot, _min, max) => [0, Math.max(max * 1.2, 1)] },
    },
    axes: [
      {
        ...axis,
        size: 24,
        space: 55,
        incrs: TIME_STEPS_MS,
        grid: { show: false },
        values: (_plot, ticks) => ticks.map(ms => localTime(ms).slice(11)),
      },
      {
        ...axis,
        size: 52,
        space: 22,
        incrs: format === bytes ? POWERS_OF_TWO : undefined,
        grid: { stroke: palette.grid, width: 1 },
        values: (_plot, ticks) => ticks.map(format),
      },
    ],
    series: [
      {},
      ...series.map((_, index) => ({
        stroke: palette.lines[index],
        fill: index === 0 ? `${palette.lines[0]}18` : undefined,
        width: 1.5,
        points: { show: false },
      })),
    ],
  }
}

export function Chart({
  spec,
  samples,
  note,
}: {
  spec: ChartSpec
  samples: readonly Sample[]
  note: string
}): ReactNode {
  const container = useRef<HTMLDivElement>(null)
  const plot = useRef<uPlot | null>(null)
  const [hovered, setHovered] = useState(-1)
  const palette = PALETTES[useStore(theme)]

  useEffect(() => {
    const element = container.current!
    const size = (): { width: number; height: number } => ({ width: element.clientWidth, height: element.clientHeight })
    const hooks = { setCursor: [({ cursor }: uPlot) => setHovered(cursor.idx ?? -1)] }
    const created = new uPlot(
      { ...plotOptions(spec, palette), ...size(), hooks },
      [[], ...spec.series.map(() => [])],
      element,
    )
    const observer = new ResizeObserver(() => created.setSize(size()))
    observer.observe(element)
    plot.current = created
    return () => {
      observer.disconnect()
      created.destroy()
    }
  }, [spec, palette])

  useEffect(() => {
    plot.current?.setData([
      samples.map(({ atMs }) => atMs),
      ...spec.series.map(([key]) => samples.map(sample => sample[key])),
    ])
  }, [spec, palette, samples])

  const shown = samples.at(hovered)
  const values = spec.series
    .map(([key]) => shown?.[key] ?? null)
    .map(value => (value === null ? MISSING : spec.format(value)))
  return (
    <figure className="card chart" aria-label={spec.title}>
      <figcaption>
        <h2>{spec.title}</h2>
        <strong>{values[0]}</strong>{' '}
        <small>{hovered >= 0 && shown ? `at ${localTime(shown.atMs).slice(11)}` : note}</small>
      </figcaption>
      <div className="plot" ref={container} aria-hidden />
      <div className="row legend">
        {spec.series.map(([key, label], index) => (
          <small key={key}>
            <i style={{ background: palette.lines[index] }} />
            {label} {values[index]}
          </small>
        ))}
      </div>
    </figure>
  )
}
