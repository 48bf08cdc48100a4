// Counts the work of the commands of an in-process server.

import type { Test } from 'tap'
import { CommandRunner } from '../../../src/exec/command-runner.js'
import { PageTree } from '../../../src/storage/btree/page-tree.js'
import { wireCodec } from '../../../src/storage/pages/wire-page.js'
import { Store } from '../../../src/storage/store.js'
import { RecordBuffer } from '../../../src/storage/wal/journal-record.js'
import { Consumer } from '../../../src/types/stream/groups/consumer.js'
import { ConsumerGroup } from '../../../src/types/stream/groups/group.js'
import { pelCodec } from '../../../src/types/stream/pel/pel-record.js'
import { Producer } from '../../../src/types/stream/producer.js'

export interface Work {
  /** Pages of any tree that were used, whether or not they had to be read. */
  pages: number
  /** The bytes of entries and of pending entries that were read from the store. */
  entryBytes: number
  pendingBytes: number
  /** Groups, consumers and producers that were read from the store. */
  parts: number
  journalBytes: number
  /** The most that one uninterrupted run has held in changed records and effects, and in its reply. */
  changedBytes: number
  replyBytes: number
}

/** Replaces a method until the test ends. */
export function watch(
  t: Test,
  owner: any,
  name: string,
  around: (self: any, args: any[], call: () => any) => any,
): void {
  const original = owner[name]
  owner[name] = function (...args: any[]) {
    return around(this, args, () => original.apply(this, args))
  }
  t.teardown(() => void (owner[name] = original))
}

export class Meter {
  #work = noWork()
  #pages = new Set<object>()
  /** Freeing the previous request's stream reads its parts in the background. */
  #isInCommand = false
  #runBytes = 0
  #changed = new Set<{ rowBytes(): number }>()

  constructor(t: Test) {
    const count = (owner: object, name: string, add: (args: any[]) => void): void =>
      watch(t, owner, name, (_self, args, call) => (add(args), call()))
    for (const name of ['page', 'borrow']) count(PageTree.prototype, name, ([node]) => this.#pages.add(node))
    count(wireCodec, 'decode', ([body]) => (this.#work.entryBytes += body.length))
    count(pelCodec, 'decode', ([body]) => (this.#work.pendingBytes += body.length))
    for (const part of [Consumer, ConsumerGroup, Producer])
      count(part, 'decode', () => (this.#work.parts += Number(this.#isInCommand)))
    count(Store.prototype, 'markDirty', ([row]) => this.#changed.add(row))
    watch(t, RecordBuffer.prototype, 'add', (records, _args, call) => {
      const before = records.openBytes
      const at = call()
      this.#runBytes += records.openBytes - before
      return at
    })
    watch(t, CommandRunner.prototype, 'run', (_runner, [session], call) => {
      const { position } = session.reply
      this.#runBytes = 0
      this.#changed.clear()
      this.#isInCommand = true
      call()
      this.#isInCommand = false
      const work = this.#work
      let bytes = this.#runBytes
      for (const row of this.#changed) if (!('removed' in row && row.removed)) bytes += row.rowBytes()
      work.journalBytes += this.#runBytes
      work.changedBytes = Math.max(work.changedBytes, bytes)
      work.replyBytes = Math.max(work.replyBytes, session.reply.position - position)
    })
  }

  async measure<T>(send: () => Promise<T>): Promise<{ reply: T; work: Work }> {
    this.#work = noWork()
    this.#pages.clear()
    const reply = await send()
    return { reply, work: { ...this.#work, pages: this.#pages.size } }
  }
}

function noWork(): Work {
  return { pages: 0, entryBytes: 0, pendingBytes: 0, parts: 0, journalBytes: 0, changedBytes: 0, replyBytes: 0 }
}
