// Removes and promotes jobs, retries them in bulk, and pauses a queue.

import type { Argument } from '../../client/connection.js'
import { DELAY_MS_MAX } from '../arguments.js'
import type { Call } from './call.js'
import { onceOrElse } from './once-or-else.js'
import type { OnceToken } from './once-token.js'
import type { QueueCalls } from './queue-calls.js'
import type { Send } from './queue-route.js'
import { isUnknownCommand, needsLaterServer } from './queue-setup.js'

export type Action = 'XJOBRETRY' | 'XJOBPROMOTE' | 'XJOBREMOVE'

/** One command removes at most so many of the earlier dead jobs of a reused ID. */
const DEAD_JOBS_MAX = 1000

/** The requests of an action on one ID. They can be sent again, and resolve with whether they have changed a job. */
export function actionOnId(key: string, token: OnceToken, action: Action, selection: Argument[]): Send<boolean> {
  return async node => {
    const first = await node.textWithKey<number>(action, key, token.words, selection)
    for (let count = first, step = 1; count >= DEAD_JOBS_MAX; step++)
      count = await node.textWithKey<number>(action, key, 'ONCE', `${token.text}-${step}`, selection, 'STATE', 'dead')
    return first > 0
  }
}

export class QueueChanges {
  constructor(
    private readonly calls: QueueCalls,
    private readonly key: string,
  ) {}

  byId(action: Action, id: string): Promise<boolean> {
    const token = this.calls.tokens.next()
    return this.#write(action, token, actionOnId(this.key, token, action, ['IDS', 1, id]), [id])
  }

  /** The first step fixes which jobs count. Later calls run between the steps. */
  inBulk(action: Action, filter: readonly Argument[]): Promise<number> {
    const allSteps = async (): Promise<number> => {
      let [cursor, total] = ['0', 0]
      do {
        const token = this.calls.tokens.next()
        const args = [...token.words, cursor, ...filter]
        const [next, count] = await this.#write(action, token, node =>
          node.textWithKey<[string, number]>(action, this.key, args),
        )
        cursor = next
        total += count
      } while (cursor !== '0')
      return total
    }
    return this.calls.sequence(allSteps())
  }

  setPaused(isPaused: boolean): Promise<void> {
    const run = onceOrElse(this.calls.tokens.next(), {
      send: async (node, once, { layout }) => {
        const args = ['GROUP', layout.group, 'PAUSE', isPaused ? DELAY_MS_MAX : 'NONE']
        await node.textWithKey('XCFGSET', this.key, once, args)
      },
      otherwise: async (call, write) => {
        // The error of XCFGSET would not tell that the queue has been deleted.
        await call.read(node => node.textWithKey('XJOBENDED', this.key, '$'))
        await write()
      },
    })
    return this.calls.run({ kind: 'write', setsUp: true, run })
  }

  #write<Reply>(action: Action, token: OnceToken, send: Send<Reply>, subjects?: string[]): Promise<Reply> {
    const run = (call: Call) => call.write(send, token)
    return this.calls.run({ kind: 'write', subjects, setsUp: true, run }).catch((error: Error) => {
      throw isUnknownCommand(error)
        ? needsLaterServer('this call', action === 'XJOBPROMOTE' ? '1.4.0' : undefined)
        : error
    })
  }
}
