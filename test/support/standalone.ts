// The replication state of a primary without replicas, for tests that have no whole server.

import type { Replication } from '../../src/commands/table/replication.js'
import { infoFields, writeRole } from '../../src/replication/status.js'
import type { Status } from '../../src/replication/status.js'

const status = {
  config: { values: { replBacklogSize: 0 } },
  dataset: { store: { sink: {}, backlog: {} } },
  replicas: { senders: [], offsets: { journal: 0 } },
  failoverState: 'no-failover',
} as unknown as Status

export const STANDALONE = {
  isReplica: false,
  promotedAtMs: 0,
  holdsExpiry: false,
  refusesStale: false,
  isUnconstrained: true,
  admitWrite: () => undefined,
  published: () => undefined,
  resetStats: () => undefined,
  replicaOf: () => false,
  writeRole: reply => writeRole(reply, status),
  info: () => infoFields(status),
} as Partial<Replication> as Replication
