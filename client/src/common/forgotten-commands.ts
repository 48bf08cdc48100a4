// Fails the libraries' commands that an application's client would never settle. With `autoResendUnfulfilledCommands:
// false`, ioredis before 6.2 forgets the commands that were in flight when a connection broke.

import type { Command, Redis } from 'ioredis'
import { CLOSED } from './open-client.js'

const ownCommands = new WeakMap<Redis, WeakSet<object>>()

/** Call before the client gets the command. */
export function failIfForgotten(client: Redis, command: Command): void {
  if (client.options.autoResendUnfulfilledCommands !== false) return
  ownCommands.getOrInsertComputed(client, watch).add(command)
}

function watch(client: Redis): WeakSet<object> {
  const own = new WeakSet<object>()
  client.on('close', () => {
    for (const { command } of client.commandQueue.toArray()) if (own.has(command)) command.reject(new Error(CLOSED))
  })
  return own
}
