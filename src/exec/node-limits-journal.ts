// Journals the write settings where a replay needs them: before the first effect after a start, after each cut
// (a replay may begin there), and after each change of the configuration. See commands/node-limits.

import { journaledLimits, NODE_LIMITS_COMMAND } from '../commands/stream/write/node-limits.js'
import type { WriteSettings } from '../commands/table/settings.js'
import type { EffectArgument } from '../storage/wal/effects.js'

export class NodeLimitsJournal {
  /** The next effect must be preceded by the limits. */
  isDue = true
  readonly #values: WriteSettings
  readonly #onTaken: () => void

  /** @param values the live configuration */
  constructor(values: WriteSettings, onTaken: () => void) {
    this.#values = values
    this.#onTaken = onTaken
  }

  /** Afterwards it counts as journaled. */
  take(): readonly EffectArgument[] {
    this.isDue = false
    this.#onTaken()
    return [NODE_LIMITS_COMMAND, ...journaledLimits(this.#values)]
  }
}
