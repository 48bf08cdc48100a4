// Cancels, retries, removes and promotes jobs, and pauses a queue.

import type { Argument } from '../../common/connection.js'
import { DELAY_MS_MAX } from '../arguments.js'
import type { OnceToken } from './once-token.js'
import type { QueueCalls } from './queue-calls.js'
import type { Send } from './queue-route.js'

type Action = 'XJOBRETRY' | 'XJOBPROMOTE' | 'XJOBREMOVE'

/** One command removes at most so many of the earlier dead jobs of a reused ID. */
const DEAD_JOBS_MAX = 1000

/** The requests of an action on one ID. They can be sent again, and resolve with whether they have changed a job. */
function actionOnId(key: string, token: OnceToken, action: Action, selection: Argument[]): Send<boolean> {
  return async node => {
    const first = await node.textWithKey<number>(action, key, token.words, selection)
    for (let count = first, step = 1; count >= DEAD_JOBS_MAX; step++)
      count = await node.textWithKey<number>(action, key, 'ONCE', `${token.text}-${step}`, selection, 'STATE', 'dead')
    return first > 0
  }
}

export class QueueChanges {
  constructor(private readonly calls: QueueCalls) {}

  async cancel(id: string): Promise<boolean> {
    const { calls } = this
    return (await calls.write(token => node => node.textWithKey('XJOBCANCEL', calls.key, id, token.words), id)) !== 0
  }

  byId(action: Action, id: string, ...options: string[]): Promise<boolean> {
    return this.calls.write(token => actionOnId(this.calls.key, token, action, [...options, 'IDS', 1, id]), id)
  }

  /** The first step fixes which jobs count. Later calls run between the steps. */
  inBulk(action: Action, filter: readonly Argument[]): Promise<number> {
    const allSteps = async (): Promise<number> => {
      let [cursor, total] = ['0', 0]
      do {
        const [next, count] = await this.calls.write(
          token => node => node.textWithKey<[string, number]>(action, this.calls.key, token.words, cursor, filter),
        )
        cursor = next
        total += count
      } while (cursor !== '0')
      return total
    }
    return this.calls.sequence(allSteps())
  }

  async setPaused(isPaused: boolean): Promise<void> {
    const pause = ['PAUSE', isPaused ? DELAY_MS_MAX : 'NONE']
    await this.calls.write(
      (token, layout) => node => node.textWithKey('XCFGSET', this.calls.key, token.words, 'GROUP', layout.group, pause),
    )
  }
}
