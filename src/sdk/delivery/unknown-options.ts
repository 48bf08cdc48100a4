// What becomes of an option that a call does not know, for the calls in which an earlier release ignored such options.

import { UsageError } from '../../base/errors.js'
import { warn } from './warning-events.js'

/** The options with which this and other queue libraries say when, how often or in which order a job runs. */
export const JOB_OPTIONS = new RegExp(
  `^(delay.*|in|at|due|(run|start|process)(at|in|after)|notbefore|schedule.*|repeat.*|every|interval|cron|pattern|priority
  |lifo|attempts|max(attempts|retries|deliver)|retr(y.*|ies)|backoff|timeout|ttl|expir.*|deadline|jobid|dedup.*|debounce
  |parent|tenant|order(key|by))(ms)?$`.replace(/\s/g, ''),
  'i',
)

const WARNINGS_MAX = 100
const warned = new Set<string>()

/**
 * Refuses an unknown option that would change the meaning of the call, and warns once of any other.
 * @param call names the call in the message
 * @throws UsageError
 */
export function reviewOptions(
  call: string,
  options: object,
  known: readonly string[],
  changesMeaning: (name: string, value: unknown) => boolean = () => false,
): void {
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || known.includes(name)) continue
    const message = `unknown option '${name}' of ${call}; expected ${known.join(', ')}`
    if (value && changesMeaning(name, value)) throw new UsageError(message)
    if (warned.has(message) || warned.size === WARNINGS_MAX) continue
    warned.add(message)
    warn(message, 'The option is ignored.')
  }
}
