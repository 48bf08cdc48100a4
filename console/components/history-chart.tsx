// A queue's successes and failures over the last day. Each has its own scale, so that a few failures stay visible.

import { useState } from 'react'
import type { PointerEvent, ReactNode } from 'react'
import type { JobFilter, QueueHistory } from '../../src/http/queue-api.js'
import { compact, count, localTime, plural } from '../lib/format.js'

const BAR_MS = 15 * 60_000
/** The first and the last bar are incomplete. */
const BARS = 97
const BARS_PER_LABEL = 12

type Range = Pick<JobFilter, 'since' | 'until'>

const clockTime = (ms: number): string => localTime(ms).slice(11, 16)
const share = (bars: number): string => `${(100 * Math.min(Math.max(bars, 0), BARS)) / BARS}%`

function Bars({ tone, values }: { tone: string; values: readonly number[] }): ReactNode {
  const most = Math.max(...values)
  return (
    <div className={`bars ${tone}`}>
      <small>{most > 0 && compact(most)}</small>
      {values.map((value, i) => (
        <b key={i} style={{ height: value && `max(2px, ${(100 * value) / most}%)` }} />
      ))}
    </div>
  )
}

function Totals({ minutes, range }: { minutes: QueueHistory['minutes']; range: Range }): ReactNode {
  const { since = 0, until = Infinity } = range
  const within = minutes.filter(([atMs]) => atMs + 60_000 > since && atMs <= until)
  const [succeeded, failed, died] = [1, 2, 3].map(column => within.reduce((sum, row) => sum + row[column], 0))
  return (
    <div className="row legend">
      <span className="ok">
        <i />
        {plural(succeeded, 'success', 'successes')}
      </span>
      <span className="critical">
        <i />
        {plural(failed, 'failed attempt')}, {count(died)} final
      </span>
    </div>
  )
}

function barAt({ clientX, currentTarget }: PointerEvent): number {
  const { left, width } = currentTarget.getBoundingClientRect()
  return Math.min(Math.max(Math.floor((BARS * (clientX - left)) / width), 0), BARS - 1)
}

function TimeAxis({ startMs }: { startMs: number }): ReactNode {
  const times = Array.from({ length: BARS }, (_, i) => startMs + i * BAR_MS)
  const isLabelled = (ms: number): boolean =>
    (ms - new Date(ms).getTimezoneOffset() * 60_000) % (BARS_PER_LABEL * BAR_MS) === 0
  return (
    <div className="time-axis" aria-hidden>
      {times.filter(isLabelled).map(ms => (
        <small key={ms} style={{ left: share((ms - startMs) / BAR_MS) }}>
          {clockTime(ms)}
        </small>
      ))}
    </div>
  )
}

export function HistoryChart(props: { history: QueueHistory; range: Range; onSelect(range: Range): void }): ReactNode {
  const { nowMs, minutes } = props.history
  const [anchor, setAnchor] = useState<number>()
  const [hovered, setHovered] = useState<number>()
  const startMs = (Math.floor(nowMs / BAR_MS) - BARS + 1) * BAR_MS
  const [successes, failures] = [1, 2].map(column => {
    const values = Array<number>(BARS).fill(0)
    for (const row of minutes) {
      const bar = Math.floor((row[0] - startMs) / BAR_MS)
      if (bar in values) values[bar] += row[column]
    }
    return values
  })
  const rangeTo = (bar: number): Required<Range> => ({
    since: startMs + Math.min(anchor ?? bar, bar) * BAR_MS,
    until: startMs + (Math.max(anchor ?? bar, bar) + 1) * BAR_MS - 1,
  })
  const pointed = hovered === undefined ? undefined : rangeTo(hovered)
  const { since, until } = (anchor !== undefined && pointed) || props.range
  const [from, to] = [since ?? 0, until ?? Infinity].map(ms => (ms - startMs) / BAR_MS)
  return (
    <figure className="card chart history" aria-label="Successes and failures">
      <figcaption className="row spread">
        <h2>
          {pointed
            ? `${clockTime(pointed.since)} to ${clockTime(pointed.until + 1)}`
            : 'Last 24 hours, all jobs. Drag to filter by time.'}
        </h2>
        <Totals minutes={minutes} range={pointed ?? {}} />
      </figcaption>
      <div
        className="day"
        aria-hidden
        onPointerDown={event => {
          if (event.button !== 0) return
          event.currentTarget.setPointerCapture(event.pointerId)
          setAnchor(barAt(event))
        }}
        onPointerMove={event => setHovered(barAt(event))}
        onPointerUp={event => anchor !== undefined && props.onSelect(rangeTo(barAt(event)))}
        onLostPointerCapture={() => setAnchor(undefined)}
        onPointerLeave={() => setHovered(undefined)}
      >
        <Bars tone="ok" values={successes} />
        <Bars tone="critical" values={failures} />
        {(since ?? until) !== undefined && <mark style={{ left: share(from), right: share(BARS - to) }} />}
      </div>
      <TimeAxis startMs={startMs} />
    </figure>
  )
}
