// Copies what is readable of a corrupt consumer group into a new one. The group's PEL and its consumers' trees fill
// each other's gaps. An entry that only a consumer's tree lists counts as delivered once, long ago, so that the next
// XAUTOCLAIM takes it. An entry whose consumer is lost goes to `lost-<number>`.

import { unlessCorrupt } from '../../../base/errors.js'
import { OrderedPages } from '../../../storage/btree/ordered-pages.js'
import { wholePages } from '../../../storage/btree/whole-pages.js'
import { Table } from '../../../storage/row.js'
import { Consumer } from './consumer.js'
import type { ConsumerGroup } from './group.js'
import { eachPelRecord, pelCodec, RELEASED } from '../pel/pel-record.js'

/** @param step called between two changes */
export function salvageGroup(source: ConsumerGroup, target: ConsumerGroup, step: () => void): void {
  const { rows, object } = source
  const consumers = new Map<number, { stored: Consumer; made: Consumer }>()
  for (const { key, value } of rows.scan(Table.Parts, Consumer.keyPrefix(object))) {
    const stored = unlessCorrupt(() => Consumer.decode(source, key, value), undefined)
    if (stored === undefined) continue
    const { consumer: made } = target.ensureConsumer(stored.name, stored.seenMs)
    if (stored.activeMs !== undefined) made.setActive(stored.activeMs)
    consumers.set(stored.number, { stored, made })
  }
  const root = source.storedPelRoot
  const nothing = (): void => undefined
  const tree = unlessCorrupt(() => root && new OrderedPages(rows, object, pelCodec, nothing, root), undefined)
  for (const page of tree === undefined ? [] : wholePages(tree)) {
    eachPelRecord(page.encodeBody(), (id, number, deliveredMs, deliveries) => {
      if (number === RELEASED) target.release(id, deliveries)
      else {
        const owner = consumers.get(number)?.made ?? target.ensureConsumer(`lost-${number}`, deliveredMs).consumer
        target.setPending(id, owner, deliveredMs, deliveries)
      }
      step()
    })
  }
  for (const { stored, made } of consumers.values()) {
    const owned = stored.pendingCount === 0 ? undefined : unlessCorrupt(() => stored.owned(), undefined)
    for (const page of owned === undefined ? [] : wholePages(owned)) {
      for (let i = 0; i < page.count; i++) {
        if (target.pending(page.keyAt(i)) === undefined) target.setPending(page.keyAt(i), made, 0, 1)
        step()
      }
    }
  }
  if (source.policy !== undefined) target.createPolicy().copyFrom(source.policy, step)
  target.delivery?.rebuild()
}
