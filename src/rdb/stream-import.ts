// Decodes the parts that stream-export.ts encodes, except the entries, and adds them to a stream. The stream is valid
// after each part. See docs/format/resharding.md.

import { ReplyError } from '../base/errors.js'
import { readInt64 } from '../base/numbers.js'
import { compareIds, parseId } from '../base/stream-id.js'
import type { StreamId } from '../base/stream-id.js'
import type { Request } from '../resp/request.js'
import { policyRecordOf } from '../types/queue/accessors.js'
import { createGroupPolicy } from '../types/queue/policy/creation.js'
import { decodePolicy, TREES_MAX } from '../types/queue/policy/policy-codec.js'
import type { PolicyRecord } from '../types/queue/policy/policy-record.js'
import type { ConsumerGroup } from '../types/stream/groups/group.js'
import { PEL_RECORD_BYTES, RELEASED } from '../types/stream/pel/pel-record.js'
import { DIGEST_BYTES } from '../types/stream/known-ids.js'
import type { Count } from '../types/stream/stream-api.js'
import { addPart } from '../types/stream/stream-builder.js'
import type { Stream } from '../types/stream/stream.js'

const UINT32_MAX = 0xffffffff

export interface ImportTarget {
  readonly stream: Stream
  /** Creates the stream's policy record if necessary. */
  ensurePolicy(): PolicyRecord
}

export function checkPart(condition: boolean): asserts condition {
  if (!condition) throw new ReplyError('ERR malformed part of a stream')
}

class Words {
  constructor(
    readonly request: Request,
    private at: number,
  ) {}

  get remaining(): number {
    return this.request.argc - this.at
  }

  take(word: string): boolean {
    const isNext = this.remaining > 0 && this.request.is(this.at, word)
    if (isNext) this.at++
    return isNext
  }

  bytes(): Buffer {
    checkPart(this.remaining > 0)
    return this.request.bytes(this.at++)
  }

  text(): string {
    return this.bytes().latin1Slice()
  }

  id(): StreamId {
    return this.#parsed(parseId)
  }

  count(): Count {
    return this.#parsed(readInt64)
  }

  optionalCount(): Count | undefined {
    return this.take('') ? undefined : this.count()
  }

  unsigned(max = Number.MAX_SAFE_INTEGER): number {
    const value = this.count()
    checkPart(value >= 0 && value <= max)
    return Number(value)
  }

  #parsed<T>(parse: (bytes: Buffer, from: number, to: number) => T | undefined): T {
    const bytes = this.bytes()
    const value = parse(bytes, 0, bytes.length)
    checkPart(value !== undefined)
    return value
  }
}

function takeGroup({ stream }: ImportTarget, words: Words): ConsumerGroup {
  const group = stream.group(words.text())
  checkPart(group !== undefined)
  return group
}

function takePolicy(target: ImportTarget, words: Words): PolicyRecord {
  const group = words.take('GROUP') ? takeGroup(target, words) : undefined
  const ofStream = target.ensurePolicy()
  return group === undefined ? ofStream : (policyRecordOf(group) ?? createGroupPolicy(group).record)
}

const PARTS: Readonly<Record<string, (target: ImportTarget, words: Words) => void>> = {
  COUNTERS({ stream }, words) {
    const lastId = words.id()
    checkPart(compareIds(lastId, stream.lastId) >= 0)
    addPart(stream, { kind: 'counters', state: { lastId, entriesAdded: words.count(), maxDeletedId: words.id() } })
  },

  GROUP({ stream }, words) {
    const [name, lastDeliveredId, entriesRead] = [words.text(), words.id(), words.optionalCount()]
    const position = words.optionalCount()
    const counters = { position, nextConsumer: words.unsigned(UINT32_MAX), nextRelease: words.unsigned() }
    checkPart(stream.group(name) === undefined)
    addPart(stream, { kind: 'group', state: { name, lastDeliveredId, entriesRead, counters } })
  },

  CONSUMER(target, words) {
    const group = takeGroup(target, words)
    const [number, name, seenMs] = [words.unsigned(UINT32_MAX), words.text(), words.unsigned()]
    const activeMs = words.take('') ? undefined : Number(words.count())
    const consumers = group.contentsToRestore().consumers()
    checkPart(number !== RELEASED && consumers.withId(number) === undefined && consumers.get(name) === undefined)
    addPart(target.stream, { kind: 'consumer', group: group.name, state: { number, name, seenMs, activeMs } })
  },

  PENDING(target, words) {
    const [{ name }, records] = [takeGroup(target, words), words.bytes()]
    checkPart(records.length % PEL_RECORD_BYTES === 0)
    addPart(target.stream, { kind: 'pending', group: name, records: [records] })
  },

  DROPPED({ stream }, words) {
    const [first, last] = [words.id(), words.id()]
    checkPart(compareIds(first, last) <= 0)
    addPart(stream, { kind: 'dropped', first, last })
  },

  POLICY(target, words) {
    const policy = takePolicy(target, words)
    const { settings, state, dueMs } = decodePolicy(words.bytes(), 'an imported stream')
    policy.configure(settings)
    for (const [name, value] of Object.entries(state)) {
      if (typeof value === 'number') policy.setCounter(name, value)
      else policy.setValue(name, value)
    }
    policy.wakeAt(dueMs)
  },

  ITEMS(target, words) {
    const tree = takePolicy(target, words).tree(words.unsigned(TREES_MAX - 1))
    while (words.remaining > 0) tree.set(words.bytes(), words.bytes())
  },

  PRODUCER({ stream }, words) {
    const name = words.text()
    const entries = []
    while (words.remaining > 0) entries.push({ digest: words.text(), id: words.id(), addedMs: words.unsigned() })
    checkPart(entries.every(({ digest }) => digest.length === DIGEST_BYTES))
    addPart(stream, { kind: 'producer', name, entries })
  },

  IDMP({ stream }, words) {
    const [durationS, sizeMax] = [words.unsigned(UINT32_MAX), words.unsigned(UINT32_MAX)]
    const totals = { durationS, sizeMax, added: words.unsigned(), duplicates: words.unsigned() }
    addPart(stream, { kind: 'idempotence', totals })
  },
}

/** @param at the index of the part's name in `request` @throws ReplyError, CorruptionError */
export function importPart(target: ImportTarget, request: Request, at: number): void {
  const words = new Words(request, at)
  const name = words.text()
  checkPart(Object.hasOwn(PARTS, name))
  PARTS[name](target, words)
}
