// Journals the write settings where a replay needs them: before the first effect after a start, after each cut
// (a replay may begin there), and after each change of the configuration. See commands/node-limits.

import { journaledLimits, NODE_LIMITS_COMMAND } from '../commands/stream/write/node-limits.js'
import type { WriteSettings } from '../commands/table/settings.js'
import type { EffectArgument } from '../storage/wal/effects.js'

export class NodeLimitsJournal {
  readonly #values: WriteSettings
  #due = true

  /** @param values the live configuration */
  constructor(values: WriteSettings) {
    this.#values = values
  }

  /** The next effect must be preceded by the limits. */
  makeDue(): void {
    this.#due = true
  }

  /** What must precede the next effect, if anything; then it counts as journaled. */
  take(): readonly EffectArgument[] | undefined {
    if (!this.#due) return undefined
    this.#due = false
    return [NODE_LIMITS_COMMAND, ...journaledLimits(this.#values)]
  }
}
