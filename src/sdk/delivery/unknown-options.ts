// What becomes of an option that a call does not know, for the calls in which an earlier release ignored such options.

import { UsageError } from '../../base/errors.js'
import { warn } from './warning-events.js'

const JOB_OPTIONS = [
  /^(delay.*|in|at|when|due|(run|start|process)(at|in|after)|notbefore|schedule.*)$/,
  /^(repeat.*|every|interval|cron|pattern)$/,
  /^(priority|lifo|tenant|order(key|by)|parent|jobid|dedup.*|debounce)$/,
  /^(attempts|max(attempts|retries|deliver)|retr(y.*|ies)|backoff|timeout|ttl|expir.*|deadline)$/,
]

/** Whether this or another queue library uses the name to say when, how often or in which order a job runs. */
export function isJobOption(name: string): boolean {
  const stem = name.toLowerCase().replace(/[-_]|ms$/g, '')
  return JOB_OPTIONS.some(pattern => pattern.test(stem))
}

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
  changesMeaning: (name: string) => boolean = () => false,
): void {
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || known.includes(name)) continue
    const message = `unknown option '${name}' of ${call}; expected ${known.join(', ')}`
    if (value && changesMeaning(name)) throw new UsageError(message)
    if (warned.has(message) || warned.size === WARNINGS_MAX) continue
    warned.add(message)
    warn(message, 'The option is ignored.')
  }
}
