// Keeps retention away from a stream that is being loaded or restored, whose entries may have passed its limits.

import type { Redis } from 'ioredis'
import { quoted } from '../../integrity/finding-text.js'

const LIMITS = ['MAXAGE', 'MAXLEN', 'MAXBYTES', 'IDLETTL']
/** NONE would let a prefix's limit apply. */
const UNLIMITED = String(Number.MAX_SAFE_INTEGER)

const each = (limits: readonly string[], value: string): string[] => limits.flatMap(limit => [limit, value])

export class LiftedLimits {
  /** The options of XCFGSET that put them back. */
  readonly former = new Map<string, string>()
  /** Send these options before the stream takes its key. They also keep a queue's set-up from adding its defaults. */
  readonly options = each(LIMITS, UNLIMITED)

  /** What to tell the operator once the stream is settled; empty if it had no limits. @param key latin1 */
  note(key: string): string {
    const former = [...this.former].flat().join(' ')
    return former && `note: Its limits are lifted. To put them back: XCFGSET ${quoted(key)} ${former}\n`
  }

  /** @param options of XCFGSET, each with one value */
  without(options: readonly Buffer[]): Buffer[] {
    return options.map((word, i) => {
      const limit = i % 2 === 1 ? options[i - 1].latin1Slice().toUpperCase() : ''
      if (!LIMITS.includes(limit)) return word
      if (word.latin1Slice() !== 'NONE') this.former.set(limit, word.latin1Slice())
      return Buffer.from(UNLIMITED)
    })
  }

  /** Once the stream has its key: clears the options that override no inherited limit. */
  async settle(client: Redis, key: Buffer): Promise<void> {
    // No timer runs inside a transaction.
    const probe = client
      .multi()
      .call('XCFGSET', [key, ...each(LIMITS, 'NONE')])
      .call('XCFGGET', key)
    const replies = (await probe.call('XCFGSET', [key, ...this.options]).exec())!
    for (const [error] of replies) if (error !== null) throw error
    const fields = replies[1][1] as unknown[]
    const unset = LIMITS.filter(limit => fields[fields.indexOf(limit.toLowerCase()) + 1] === null)
    for (const limit of LIMITS) if (!unset.includes(limit) && !this.former.has(limit)) this.former.set(limit, 'NONE')
    if (unset.length > 0) await client.call('XCFGSET', [key, ...each(unset, 'NONE')])
  }
}
