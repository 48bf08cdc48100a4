// Removes jobs, retries them in bulk, and pauses a queue.

import type { Argument } from '../../client/connection.js'
import { DELAY_MS_MAX } from '../arguments.js'
import type { Call } from './call.js'
import type { QueueCalls } from './queue-calls.js'
import { isUnknownCommand, needsLaterServer } from './queue-setup.js'

type Action = 'XJOBRETRY' | 'XJOBREMOVE'

export class QueueChanges {
  constructor(
    private readonly calls: QueueCalls,
    private readonly key: string,
  ) {}

  async remove(id: string): Promise<boolean> {
    return (await this.#once<number>('XJOBREMOVE', ['IDS', 1, id], [id])) > 0
  }

  /** The first step fixes which jobs count. Later calls run between the steps. */
  inBulk(action: Action, filter: readonly Argument[]): Promise<number> {
    const allSteps = async (): Promise<number> => {
      let [cursor, total] = ['0', 0]
      do {
        const [next, count] = await this.#once<[string, number]>(action, [cursor, ...filter])
        cursor = next
        total += count
      } while (cursor !== '0')
      return total
    }
    return this.calls.sequence(allSteps())
  }

  setPaused(isPaused: boolean): Promise<void> {
    const run = async (call: Call): Promise<void> => {
      // The error of XCFGSET would not tell that the queue has been deleted.
      await call.read(node => node.textWithKey('XJOBENDED', this.key, '$'))
      const args = ['GROUP', call.layout.group, 'PAUSE', isPaused ? DELAY_MS_MAX : 'NONE']
      await call.write(node => node.textWithKey('XCFGSET', this.key, args))
    }
    return this.calls.run({ kind: 'change', setsUp: true, run })
  }

  #once<Reply>(action: Action, args: Argument[], subjects?: string[]): Promise<Reply> {
    const token = this.calls.newToken()
    const run = (call: Call) => call.write(node => node.textWithKey<Reply>(action, this.key, 'ONCE', token, args))
    return this.calls.run({ kind: 'write', subjects, setsUp: true, run }).catch((error: Error) => {
      throw isUnknownCommand(error) ? needsLaterServer('this call') : error
    })
  }
}
