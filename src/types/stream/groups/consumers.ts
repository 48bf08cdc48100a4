// The consumers of a group.

import { assert } from '../../../base/assert.js'
import { CorruptionError } from '../../../base/errors.js'
import { PartTable } from '../part-table.js'
import { Consumer } from './consumer.js'

export class Consumers extends PartTable<Consumer> {
  protected get kind(): 'consumer' {
    return 'consumer'
  }

  protected decode(key: Buffer, value: Buffer): Consumer {
    return Consumer.decode(this.home, key, value)
  }

  /** @throws CorruptionError when a PEL record names a consumer that does not exist */
  numbered(number: number): Consumer {
    const consumer = this.home.rows.readOnly === true ? this.peek(number) : this.withId(number)
    if (consumer === undefined) throw new CorruptionError(`group ${this.home.object.id} has no consumer ${number}`)
    return consumer
  }

  create(number: number, name: string, seenMs: number): Consumer {
    const known = this.get(name)
    assert(known === undefined, 'the consumer is new')
    const consumer = new Consumer(this.home, number, name, seenMs)
    this.home.rows.touch(consumer)
    this.insert(consumer)
    return consumer
  }

  /** Its pending entries have gone already. */
  delete(consumer: Consumer): void {
    assert(consumer.pendingCount === 0 || this.dropping, 'a consumer goes without pending entries')
    this.home.rows.touch(consumer)
    consumer.removed = true
    consumer.release()
    this.erase(consumer)
  }

  /** The group is dropped: its consumers count no more. */
  release(): void {
    for (const consumer of this.loaded()) consumer.release()
    this.close()
  }
}
