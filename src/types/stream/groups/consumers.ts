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
    return Consumer.decode(this.parent, key, value)
  }

  protected figuresOf(consumer: Consumer): number[] {
    return [Number(consumer.pendingCount > 0)]
  }

  /** Those with pending entries, ascending by the bytes of the name. @throws PageMiss */
  owners(): Consumer[] {
    const numbers: number[] = []
    this.eachUnloaded((number, figures, at) => void (figures[at] > 0 && numbers.push(number)))
    return this.sortedWith(numbers).filter(consumer => consumer.pendingCount > 0)
  }

  /** @throws CorruptionError when a PEL record names a consumer that does not exist */
  numbered(number: number): Consumer {
    const consumer = this.parent.rows.readOnly === true ? this.peek(number) : this.withId(number)
    if (consumer === undefined) throw new CorruptionError(`group ${this.parent.object.id} has no consumer ${number}`)
    return consumer
  }

  create(number: number, name: string, seenMs: number): Consumer {
    const known = this.get(name)
    assert(known === undefined, 'the consumer is new')
    const consumer = new Consumer(this.parent, number, name, seenMs)
    this.parent.rows.markDirty(consumer)
    this.insert(consumer)
    return consumer
  }

  /** Its pending entries have gone already. */
  delete(consumer: Consumer): void {
    assert(consumer.pendingCount === 0 || this.dropping, 'a consumer goes without pending entries')
    this.parent.rows.markDirty(consumer)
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
