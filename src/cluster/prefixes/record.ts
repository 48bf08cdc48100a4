// The record in etcd that holds all prefix definitions. See docs/format/cluster.md.

import { decodeCatalog, encodeCatalog } from '../../types/queue/prefix/catalog.js'
import type { Catalog } from '../../types/queue/prefix/catalog.js'
import { PREFIXES_KEY } from '../records.js'
import type { Topology } from '../topology.js'

/** etcd takes requests of 1.5 MiB, and every change sends the whole record to every node. */
export const RECORD_BYTES_MAX = 512 << 10

/** @throws CorruptionError */
export function catalogIn(topology: Topology): Catalog | undefined {
  const record = topology.get<object>(PREFIXES_KEY)
  return record && decodeCatalog(JSON.stringify(record))
}

/** 0 if there is no record. */
export function stampIn(topology: Topology): number {
  return topology.get<Catalog>(PREFIXES_KEY)?.stamp ?? 0
}

export function recordOf(catalog: Catalog): object {
  return JSON.parse(encodeCatalog(catalog)) as object
}
