// A server on a controlled clock, with helpers for the prefix `h:` and its group `g`.

import type { Test } from 'tap'
import type { ConfigValues } from '../../../src/config/config.js'
import { pairsOf } from '../../../client/src/common/replies.js'
import type { StreamValue } from '../../../src/types/stream/stream-api.js'
import { membershipOf } from '../../../src/types/queue/accessors.js'
import { TimerFixture } from '../delivery/timer-fixture.js'

export type ReadReply = [key: string, entries: [id: string, words: string[]][]][] | null

/** A script that stores its argument however full the disk is. */
export const OVERDRAW = "#!lua flags=allow-oom\nreturn redis.call('SET', KEYS[1], ARGV[1])"

/** As `key=value,value key=value`, with the first value of each entry. */
export function textOf(reply: unknown): string {
  return ((reply as ReadReply) ?? []).map(([key, all]) => `${key}=${all.map(([, words]) => words[1])}`).join(' ')
}

export class PrefixFixture extends TimerFixture {
  static override async start(t: Test, values: Partial<ConfigValues> = {}): Promise<PrefixFixture> {
    const fixture = new PrefixFixture(t, values, {})
    await fixture.open()
    return fixture
  }

  async read(options = 'ann', prefix = 'h:'): Promise<string> {
    return textOf(await this.run(`XREADPREFIX ${prefix} g ${options}`))
  }

  error(command: string): Promise<unknown> {
    return this.run(command).catch((error: Error) => error.message)
  }

  async fields(command: string): Promise<Record<string, unknown>> {
    return Object.fromEntries(pairsOf((await this.run(command)) as string[]))
  }

  /** Streams, ready streams, lag and pending entries. */
  async totals(prefix = 'h:'): Promise<unknown[]> {
    const fields = await this.fields(`XPREFIXGET ${prefix} GROUP g`)
    return ['streams', 'ready-streams', 'lag', 'pending'].map(name => fields[name])
  }

  profileNumber(key: string): number {
    return membershipOf(this.server.keyspace.database(0).findEvenExpired(key)!.value as StreamValue)!.profile
  }

  isPacked(key: string): boolean {
    return this.server.keyspace.database(0).info(key)!.isPacked
  }

  /** Resolves once the reader is blocked. */
  async block(command = 'XREADPREFIX h: g bob BLOCK 0'): Promise<{ reply: Promise<string> }> {
    const before = this.server.blockedCount
    const [name, ...args] = command.split(' ')
    const reply = this.connect()
      .call(name, args)
      .then(textOf, (error: Error) => error.message)
    while (this.server.blockedCount === before) await this.run('PING')
    return { reply }
  }
}
