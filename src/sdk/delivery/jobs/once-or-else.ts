// Runs a call whose command takes no token on a server of 1.4.0 or earlier.

import type { Argument, Connection } from '../../client/connection.js'
import { isPassing, isReplyError } from '../errors.js'
import type { Call } from './call.js'
import type { OnceToken } from './once-token.js'
import { isRedirection } from './queue-route.js'

export interface OnceSteps<Answer> {
  /** Sends the write. @param once the words to put after the key, if any */
  send(node: Connection, once: Argument[], call: Call): Promise<Answer>
  /** Runs the call without a token. @param write sends the write */
  otherwise(call: Call, write: () => Promise<Answer>): Promise<Answer>
}

/** Any lasting refusal leads to `otherwise`, which meets that refusal again unless the token was its cause. */
export function onceOrElse<Answer>(token: OnceToken, steps: OnceSteps<Answer>): (call: Call) => Promise<Answer> {
  const unlessLasting = (error: Error): Promise<never> | undefined =>
    isReplyError(error) && !isPassing(error) && !isRedirection(error) ? undefined : Promise.reject(error)
  let takesToken = true
  return async call => {
    if (takesToken) {
      const send = (node: Connection) => steps.send(node, token.words, call).then(answer => ({ answer }), unlessLasting)
      const reply = await call.write(send, token)
      if (reply !== undefined) return reply.answer
      takesToken = false
      call.lostWriteMs = undefined
    }
    return steps.otherwise(call, () => call.write(node => steps.send(node, [], call)))
  }
}
