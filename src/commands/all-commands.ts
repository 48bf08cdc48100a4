// Every command, gathered from the families. A new family is added here and nowhere else.

import { aclCommand } from './acl/acl.js'
import { queueCommands } from './queue/commands.js'
import { xgroupstate } from './queue/delivery/policy-outcome.js'
import { serverCommands } from './server/admin.js'
import { clusterCommands } from './cluster/cluster-commands.js'
import { connectionCommands } from './connection/connection.js'
import { functionCommands } from './scripting/function.js'
import { hashCommands } from './hash/hash-commands.js'
import { keyCommands } from './keys/key-commands.js'
import { listCommands } from './list/list-commands.js'
import { mailboxCommands } from './mailbox/mailbox-commands.js'
import { mqfetch } from './message-queue/fetch.js'
import { mqstore } from './message-queue/store.js'
import { monitorCommand } from './connection/monitor.js'
import { prefixEffects } from './queue/prefix/prefix-effects.js'
import { outcomeCommands } from './stream/groups/outcomes.js'
import { xidmpexpire } from './stream/write/idempotence.js'
import { slotmove } from './server/slot-move.js'
import { ximport } from './queue/import.js'
import { nodeLimitsCommands } from './stream/write/node-limits.js'
import { stagedCommands } from './server/staged.js'
import { pubsubCommands } from './connection/pubsub.js'
import { scriptCommands } from './scripting/script.js'
import { setCommands } from './set/set-commands.js'
import type { CommandSpec } from './table/spec.js'
import { streamCommands } from './stream/commands.js'
import { sortCommands } from './keys/sort.js'
import { syncCommands } from './server/sync.js'
import { stringCommands } from './string/string-commands.js'
import { CommandTable } from './table/table.js'
import { transactionCommands } from './connection/transaction.js'
import { zsetCommands } from './zset/zset-commands.js'

const FAMILIES: readonly (readonly CommandSpec<never>[])[] = [
  connectionCommands,
  serverCommands,
  keyCommands,
  stringCommands,
  setCommands,
  hashCommands,
  listCommands,
  zsetCommands,
  streamCommands,
  queueCommands,
  mailboxCommands,
  [mqfetch, mqstore],
  sortCommands,
  transactionCommands,
  pubsubCommands,
  [monitorCommand, aclCommand],
  syncCommands,
  scriptCommands,
  functionCommands,
  clusterCommands,
  nodeLimitsCommands,
  outcomeCommands,
  prefixEffects,
  stagedCommands,
  [slotmove, ximport, xgroupstate, xidmpexpire],
]

export function commandTable(): CommandTable {
  return new CommandTable(FAMILIES.flat())
}
