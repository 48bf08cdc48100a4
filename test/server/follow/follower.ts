// A connection for the tests of following, which shows replies as short texts.

import { NodeClient } from '../../cluster/client.js'
import type { Argument } from '../../cluster/client.js'
import type { InProcess } from '../../support/in-process.js'
import type { Teardown } from '../../support/temp-dir.js'
import { until } from '../../support/until.js'

export type Report = [key: string, entries: [id: string, fields: string[]][], gap: number, reason?: string]

/** As `a=1,2 b!=3 c!(REASON)`, with the first part of each ID, and `!` for a gap. Null is the empty text. */
export function textOf(reply: Report[] | null): string {
  const reports = (reply ?? []).map(([key, entries, gap, reason]) => {
    const ids = entries.length === 0 ? '' : `=${entries.map(([id]) => id.split('-')[0])}`
    return `${key}${gap === 1 ? '!' : ''}${ids}${reason === undefined ? '' : `(${reason})`}`
  })
  return reports.join(' ')
}

export class Follower extends NodeClient {
  constructor(
    t: Teardown,
    readonly node: Pick<InProcess, 'port'> & Partial<InProcess>,
  ) {
    super(node.port)
    t.teardown(() => this.close())
  }

  /** Runs commands separated by semicolons. Returns the last reply, or the text of its error. */
  async run(commands: string): Promise<unknown> {
    const calls = commands.split(';').map(command => this.call(...command.trim().split(' ')))
    return (await Promise.all(calls.map(call => call.catch((error: Error) => error.message)))).at(-1)
  }

  async add(key: string, ...ids: number[]): Promise<void> {
    await Promise.all(ids.map(id => this.call('XADD', key, id, 'f', 'v')))
  }

  /** Follows many keys from one ID. */
  follow(keys: readonly string[], id: string): Promise<number> {
    return this.send(['XFOLLOW', 'STREAMS', ...keys, ...keys.map(() => id)])
  }

  read(...options: Argument[]): Promise<string> {
    return this.call<Report[] | null>('XREADFOLLOWED', ...options).then(textOf, (error: Error) => error.message)
  }

  /** Resolves once a read is blocked. */
  async block(): Promise<{ reply: Promise<string> }> {
    const id = await this.call<number>('CLIENT', 'ID')
    const reply = this.read('BLOCK', 0)
    await until('the read blocks', () => this.node.server!.session(id)!.blocked)
    return { reply }
  }
}
