// Corrects the budget's plan by the measured memory of the process. As that nears the budget, free memory is returned
// to the system, then less data is kept loaded and garbage is collected in steps. Only the last resort, a collection in
// one pause, holds up clients.

/** Measured memory as shares of the budget. */
const GROW_BELOW = 0.78
const TRIM_ABOVE = 0.82
const SHRINK_ABOVE = 0.87
const ALWAYS_SHRINK_ABOVE = 0.93
const COLLECT_ABOVE = 0.95
/** Growth since a collection that makes another one worthwhile. */
const COLLECT_GROWTH = 1.025
const COLLECT_GROWTH_OVER_BUDGET = 1.25
/** Unloaded data is freed by the next collection, so a correction needs time to show. */
const SHRINK_PAUSE_MS = 500
/** Freed memory is often kept for reuse, so a usage that has stopped rising needs no further correction. */
const SHRINK_GROWTH = 1.01
const GROW_PAUSE_MS = 2000
const SHRINK_FACTOR = 0.88
const GROW_FACTOR = 1.05
const SCALE_MIN = 0.15
const TRIM_PAUSE_MS = 200
const RETRY_MS_MIN = 500
const RETRY_MS_MAX = 30_000

export interface FeedbackHost {
  /** Measured memory as a share of the budget. */
  usage(): number
  /** The JavaScript heap as a share of its limit. */
  heapUsage(): number
  /** Starts returning the allocator's free memory. */
  trim(): void
  /** Collects garbage while clients are served. */
  collectInSteps(): Promise<void>
  /** Collects garbage in one pause and returns free memory. */
  collect(): Promise<void>
}

export class BudgetFeedback {
  /** As BudgetConditions.scale. */
  scale = 1
  collections = 0
  /** The share of its limit by which memory could grow at the last sample without any response. */
  headroom = 0
  readonly #host: FeedbackHost
  #scaleMin = SCALE_MIN
  #shrinkAtMs = 0
  #shrinkAbove = SHRINK_ABOVE
  #growAtMs = 0
  #trimAtMs = 0
  /** The lowest usage since the last forced collection. */
  #lowUsage = 0
  #isCollecting = false
  /** The usage that starts the next collection in steps; Infinity while one runs. */
  #stepsAbove = SHRINK_ABOVE
  #retryAtMs = 0
  #retryMs = RETRY_MS_MIN

  constructor(host: FeedbackHost) {
    this.#host = host
  }

  /** Call when the budget has changed. */
  restart(scale: number): void {
    this.scale = scale
    this.#scaleMin = scale * SCALE_MIN
    this.#retryAtMs = 0
    this.#retryMs = RETRY_MS_MIN
  }

  /** @param isFull the data uses its share; otherwise a low usage is no evidence that more would fit */
  sample(nowMs: number, isFull: boolean): void {
    const usage = this.#host.usage()
    const highest = Math.max(usage, this.#host.heapUsage())
    this.headroom = GROW_BELOW - highest
    this.#adjustScale(nowMs, highest, isFull)
    this.#lowUsage = Math.min(this.#lowUsage, usage)
    this.#collectInStepsIfDue(usage)
    if (usage <= COLLECT_ABOVE) this.#retryMs = RETRY_MS_MIN
    else if (this.#mayCollect(nowMs, usage)) return void this.#collect(nowMs)
    if (usage <= TRIM_ABOVE || nowMs < this.#trimAtMs) return
    this.#trimAtMs = nowMs + TRIM_PAUSE_MS
    this.#host.trim()
  }

  #adjustScale(nowMs: number, usage: number, isFull: boolean): void {
    if (usage < TRIM_ABOVE) this.#shrinkAbove = SHRINK_ABOVE
    if (usage > this.#shrinkAbove && nowMs >= this.#shrinkAtMs) {
      this.#shrinkAbove = Math.min(usage * SHRINK_GROWTH, ALWAYS_SHRINK_ABOVE)
      this.scale = Math.max(this.scale * SHRINK_FACTOR, this.#scaleMin)
      this.#shrinkAtMs = nowMs + SHRINK_PAUSE_MS
    }
    if (usage >= GROW_BELOW) this.#growAtMs = nowMs + GROW_PAUSE_MS
    if (!isFull || nowMs < this.#growAtMs) return
    this.scale = Math.min(this.scale * GROW_FACTOR, 1)
    this.#growAtMs = nowMs + (usage < GROW_BELOW / 2 ? SHRINK_PAUSE_MS : GROW_PAUSE_MS)
  }

  #collectInStepsIfDue(usage: number): void {
    if (this.#stepsAbove === Infinity) return
    this.#stepsAbove = Math.max(Math.min(this.#stepsAbove, usage * SHRINK_GROWTH), SHRINK_ABOVE)
    if (usage <= this.#stepsAbove || usage > COLLECT_ABOVE) return
    this.#stepsAbove = Infinity
    void this.#host.collectInSteps().then(() => (this.#stepsAbove = usage * SHRINK_GROWTH))
  }

  /** Memory that is really in use, by a huge command for example, must not cause one pause after another. */
  #mayCollect(nowMs: number, usage: number): boolean {
    if (this.#isCollecting) return false
    const growth = this.#lowUsage > 1 ? COLLECT_GROWTH_OVER_BUDGET : COLLECT_GROWTH
    return usage > this.#lowUsage * growth || nowMs >= this.#retryAtMs
  }

  async #collect(nowMs: number): Promise<void> {
    this.#isCollecting = true
    this.collections++
    await this.#host.collect()
    this.#isCollecting = false
    this.#lowUsage = this.#host.usage()
    this.#retryMs = Math.min(this.#retryMs * 2, RETRY_MS_MAX)
    this.#retryAtMs = nowMs + this.#retryMs
  }
}
