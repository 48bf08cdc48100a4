// An event emitter that reports errors as process warnings while nobody listens for 'error'.

import { Events } from '../client/events.js'

const WARNING_GAP_MS = 10_000

export class WarningEvents<Map extends { error: Error }> extends Events<Map> {
  #warnedMs = -Infinity

  protected override emit<Name extends keyof Map>(name: Name, event: Map[Name]): void {
    if (name !== 'error' || this.hasListener(name)) return super.emit(name, event)
    if (performance.now() - this.#warnedMs < WARNING_GAP_MS) return
    this.#warnedMs = performance.now()
    warn((event as Error).message, "Listen for 'error' to get every error.")
  }
}

/** The message may quote the application's text, whose control characters must not reach a terminal. */
export function warn(message: string, detail: string): void {
  process.emitWarning(`millrace/delivery: ${message.replace(/\p{Cc}/gu, '?')}`, { detail })
}
