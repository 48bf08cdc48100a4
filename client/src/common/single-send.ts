// Keeps a client from sending a command again that the server may have run. ioredis resends whatever was unanswered
// when a connection broke, and has no setting for one command.

import { Command } from 'ioredis'
import { CLOSED } from './open-client.js'

/** The client awaits a reply for each command that it writes. */
const PLACEHOLDER = '*1\r\n$4\r\nPING\r\n'

type Socket = { readonly destroyed?: boolean }

/** @param send hands the command to a client */
export function sendAtMostOnce(command: Command, send: () => Promise<unknown>): Promise<unknown> {
  const unanswered = (): Error =>
    new Error(`${CLOSED} The server may have run ${command.name}, so it was not sent again.`)
  let used: Socket | undefined
  command.toWritable = (socket: Socket) => {
    // A redirection leaves the former socket open.
    if (used?.destroyed) {
      command.reject(unanswered())
      return PLACEHOLDER
    }
    used = socket
    return Command.prototype.toWritable.call(command, socket)
  }
  return send().catch((error: Error) => Promise.reject(used && error.message === CLOSED ? unanswered() : error))
}
