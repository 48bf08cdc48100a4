// What the definitions of the queue commands have in common.

import { keysAt, withDefaults } from '../table/spec.js'

/** For a command whose first argument is its only key. */
export const READS_KEY = keysAt(['RO', 'access'], 1)
export const UPDATES_KEY = keysAt(['RW', 'update'], 1)

export const defineQueueCommand = withDefaults({ group: 'stream', since: '8.8.0' })
