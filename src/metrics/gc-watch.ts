// Tells LATENCY of the pauses that V8's garbage collector makes, as event `gc`.

import { PerformanceObserver } from 'node:perf_hooks'

export class GcWatch {
  readonly #observer: PerformanceObserver

  /** @param took hears of each collection, soon after it */
  constructor(took: (ms: number) => void) {
    this.#observer = new PerformanceObserver(list => list.getEntries().forEach(({ duration }) => took(duration)))
  }

  /** Off unless somebody asked for samples: V8 tells every collection to whoever observes. */
  set on(on: boolean) {
    if (on) this.#observer.observe({ entryTypes: ['gc'] })
    else this.#observer.disconnect()
  }
}
