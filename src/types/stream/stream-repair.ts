// Rebuilds a corrupt stream from the parts that are still readable, for `millrace check --repair`. Idempotent IDs are
// not kept.
//
// A group's PEL and its consumers' trees fill each other's gaps. An entry that only a consumer's tree lists counts as
// delivered once, long ago, so that the next XAUTOCLAIM takes it. An entry whose consumer is lost goes to
// `lost-<number>`.

import { unlessCorrupt } from '../../base/errors.js'
import type { StreamId } from '../../base/stream-id.js'
import { OrderedPages } from '../../storage/btree/ordered-pages.js'
import { intactPages } from '../../storage/btree/intact-pages.js'
import type { RecordPage } from '../../storage/pages/record-page.js'
import type { EncodedEntries } from './entries/entry-run.js'
import { extensionType } from './extension-type.js'
import type { Consumer } from './groups/consumer.js'
import type { ConsumerGroup } from './groups/group.js'
import { eachPelRecord, pelCodec, RELEASED } from './pel/pel-record.js'
import { addPart } from './stream-builder.js'
import type { Claim, Part } from './stream-builder.js'
import { partsOf } from './stream-parts.js'
import type { StreamValue } from './stream-value.js'
import type { NodeLimits } from './trim/node-rules.js'

/** The defaults of stream-node-max-entries and -bytes. The source's own nodes may count entries that are lost. */
const NODE_LIMITS: NodeLimits = { entriesMax: 100, bytesMax: 4096 }

/** @param intact the source's readable entries @param step as for KeyValue.salvaged */
export function salvageStream(
  source: StreamValue,
  intact: Iterable<EncodedEntries>,
  target: StreamValue,
  step: () => void,
): void {
  const add = (part: Part): void => {
    addPart(target, part)
    step()
  }
  const consumers = new Map<number, Consumer>()
  for (const part of partsOf(source, true)) {
    if (part.kind === 'entries') for (const run of intact) add({ kind: 'appends', run, limits: NODE_LIMITS })
    else if (part.kind === 'group') {
      const { name, lastDeliveredId, entriesRead } = part.state
      consumers.clear()
      add({ kind: 'group', state: { name, lastDeliveredId, entriesRead } })
    } else if (part.kind === 'consumer') {
      const { number, name, seenMs, activeMs } = part.state
      consumers.set(number, part.state as Consumer)
      add({ kind: 'consumer', group: part.group, state: { name, seenMs, activeMs } })
    } else if (part.kind === 'pending') {
      const { group } = part
      for (const claims of recorded(part.source as ConsumerGroup, consumers)) add({ kind: 'claims', group, claims })
      for (const owned of ownedBy(consumers.values())) {
        add({ kind: 'claims', group, claims: owned.filter(({ id }) => target.group(group)!.pending(id) === undefined) })
      }
    } else if (part.kind !== 'idempotence') add(part)
  }
  if (source.isExtended) extensionType().copy(source, target, step)
}

/** The entries of each readable page of the PEL. */
function* recorded(
  { rows, object, storedPelRoot }: ConsumerGroup,
  consumers: Map<number, Consumer>,
): Generator<Claim[]> {
  const open = (): OrderedPages<StreamId, RecordPage> | undefined =>
    storedPelRoot && new OrderedPages(rows, object, pelCodec, () => undefined, storedPelRoot)
  const tree = unlessCorrupt(open, undefined)
  for (const page of tree === undefined ? [] : intactPages(tree)) {
    const claims: Claim[] = []
    eachPelRecord(page.encodeBody(), (id, number, deliveredMs, deliveries) => {
      const owner = number === RELEASED ? undefined : (consumers.get(number)?.name ?? `lost-${number}`)
      claims.push({ id, owner, deliveredMs, deliveries })
    })
    yield claims
  }
}

/** The entries of each readable page of the consumers' trees. */
function* ownedBy(consumers: Iterable<Consumer>): Generator<Claim[]> {
  for (const consumer of consumers) {
    const tree = consumer.pendingCount === 0 ? undefined : unlessCorrupt(() => consumer.owned(), undefined)
    for (const page of tree === undefined ? [] : intactPages(tree)) {
      const owner = consumer.name
      yield Array.from({ length: page.count }, (_, i) => ({ id: page.keyAt(i), owner, deliveredMs: 0, deliveries: 1 }))
    }
  }
}
