// Checks of the options that the queue's calls take. An option that was left out passes.

import { UsageError } from 'millrace-shared/usage-error'

/** @throws UsageError naming the first option below `minimum` or not a number */
export function checkAtLeast(minimum: number, options: Readonly<Record<string, number | undefined>>): void {
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined && !(value >= minimum)) {
      throw new UsageError(`${name} must be a number of at least ${minimum}, not ${String(value)}`)
    }
  }
}

/** @throws UsageError */
export function checkChoice(name: string, value: string | undefined, choices: readonly string[]): void {
  if (value !== undefined && !choices.includes(value)) {
    throw new UsageError(`${name} must be '${choices.join("' or '")}', not '${String(value)}'`)
  }
}

const DELAY_MAX_MS = 365 * 86_400_000

/** @returns whole milliseconds. @throws UsageError */
export function checkDelay(name: string, delayMs: number): number {
  if (typeof delayMs === 'number' && delayMs >= 0 && delayMs <= DELAY_MAX_MS) return Math.ceil(delayMs)
  throw new UsageError(`${name} must be between 0 and ${DELAY_MAX_MS} (a year), not ${String(delayMs)}`)
}
