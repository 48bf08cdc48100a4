// How far a long tool has come, on standard error: a line now and then, or a bar on a terminal.

import { isatty } from 'node:tty'
import { systemClock } from 'millrace-shared/clock'
import type { Clock } from 'millrace-shared/clock'
import { printable } from '../../base/printable.js'
import type { ToolOutput } from '../../base/tool.js'

const PAUSE_US = 2_000_000
const STEPS_PER_CHECK = 64
const BAR_CELLS = 20
const REDRAW_MS = 200
const CLEAR_LINE = '\r\x1b[K'

export class Progress {
  readonly #output: ToolOutput
  readonly #clock: Clock
  readonly #doing: string
  readonly #total: number
  #done = 0
  #lastUs: number
  #looked = 0

  /** @param doing '%' stands for how much: 'checked % pages' */
  constructor(output: ToolOutput, doing: string, total: number, clock: Clock = systemClock) {
    this.#output = output
    this.#clock = clock
    this.#doing = doing
    this.#total = total
    this.#lastUs = clock.monotonicUs()
  }

  step(steps = 1): void {
    this.#done += steps
    if (++this.#looked % STEPS_PER_CHECK === 0) this.update()
  }

  /** Says how far it is when it has said nothing for a while. @param done replaces the sum of the steps */
  update(done = this.#done): void {
    const nowUs = this.#clock.monotonicUs()
    if (nowUs - this.#lastUs < PAUSE_US) return
    this.#lastUs = nowUs
    // The total may be an estimate.
    if (done > this.#total) return this.#output.err(`${this.#doing.replace('%', String(done))}\n`)
    const percent = this.#total > 0 ? ` (${Math.floor((done / this.#total) * 100)} %)` : ''
    this.#output.err(`${this.#doing.replace('%', `${done} of ${this.#total}`)}${percent}\n`)
  }
}

export function barOf(percent: number): string {
  return `[${'#'.repeat(Math.floor((percent * BAR_CELLS) / 100)).padEnd(BAR_CELLS, '-')}]`
}

/** What a bar shows. Without a share, there is only the text. */
export interface BarState {
  /** From 0 to 1. */
  readonly share: number | undefined
  readonly text: string
}

/** One line of a terminal that is redrawn, and gone in the end. Anywhere else it shows nothing. */
export class ProgressBar implements Disposable {
  /** Takes the bar away before anything else is written. The next redraw brings it back. */
  readonly output: Required<ToolOutput>
  readonly #state: () => BarState
  readonly #timer: NodeJS.Timeout | undefined
  #isDrawn = false

  constructor(output: ToolOutput, state: () => BarState) {
    this.#state = state
    this.output = {
      out: text => (this.#clear(), output.out(text)),
      err: text => (this.#clear(), output.err(text)),
      lines: async bytes => {
        if (isatty(1)) this.#clear()
        return output.lines === undefined ? output.out(bytes.toString()) : output.lines(bytes)
      },
    }
    if (!process.stderr.isTTY) return
    this.#timer = setInterval(() => this.#draw(), REDRAW_MS).unref()
    // A closed pipe ends the process at once.
    process.once('exit', this.#clear)
    this.#draw()
  }

  get isShown(): boolean {
    return this.#timer !== undefined
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer)
    process.off('exit', this.#clear)
    this.#clear()
  }

  #draw(): void {
    const { share, text } = this.#state()
    const percent = Math.floor(Math.min(Math.max(share ?? 0, 0), 1) * 100)
    const line = printable(share === undefined ? text : `${barOf(percent)} ${percent} %, ${text}`)
    // A line that wraps cannot be redrawn.
    process.stderr.write(CLEAR_LINE + line.slice(0, (process.stderr.columns || 80) - 1))
    this.#isDrawn = true
  }

  readonly #clear = (): void => {
    if (this.#isDrawn) process.stderr.write(CLEAR_LINE)
    this.#isDrawn = false
  }
}
