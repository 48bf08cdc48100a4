// What the definitions of the queue commands have in common.

import { defineCommand, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'

/** For a command whose first argument is its only key. */
export const READS_KEY = keysAt(['RO', 'access'], 1)
export const UPDATES_KEY = keysAt(['RW', 'update'], 1)

type Defaulted = 'group' | 'since'
type QueueSpec<O> = Omit<CommandSpec<O>, Defaulted> & Partial<Pick<CommandSpec, Defaulted>>

export function defineQueueCommand<O>(spec: QueueSpec<O>): CommandSpec<never> {
  return defineCommand<O>({ group: 'stream', since: '8.8.0', ...spec })
}
