// The idempotence state in a stream's dump, from type 26 on (Redis 8.6).
//
// duration (seconds), entries per producer
// producers: number, then each: name, entries: number, then each: idempotent ID (a string), ID of the entry
// entries ever added with an ID, duplicates ever found
//
// Millrace keeps the digest of an ID, not the ID (idempotence.ts). A dump has the digest behind a prefix, by which
// RESTORE recognizes it; to Redis it is an ID that nobody uses. An entry counts as added at the time in its ID,
// or now if that ID is a counter or lies in the future.

import { TIMESTAMP_MIN_MS } from 'millrace-shared/clock'
import { digestOfId } from '../types/stream/idempotence.js'
import type { IdempotentEntry } from '../types/stream/idempotence-window.js'
import { DIGEST_BYTES } from '../types/stream/known-ids.js'
import { addPart } from '../types/stream/stream-builder.js'
import type { IdempotencePart } from '../types/stream/stream-parts.js'
import type { Stream } from '../types/stream/stream.js'
import { PayloadError } from './payload-error.js'
import type { RdbReader } from './rdb-reader.js'
import type { RdbWriter } from './rdb-writer.js'
import { timeOf } from './stream-pel-rdb.js'
import type { Steps } from './value-codec.js'

const DIGEST_WORD = Buffer.from('sha256/128:', 'latin1')
const TWO_32 = 4294967296
/** The limits of a stream of Redis that nobody touched: Redis writes them always. */
const UNTOUCHED = { durationS: 100, sizeMax: 100 }
const DURATION_S_MAX = 86_400
const SIZE_MAX = 10_000
/** The least that these take in a dump. */
const PRODUCER_BYTES_MIN = 3
const ENTRY_BYTES_MIN = 4
/** What these take in memory here, about. */
const PRODUCER_BYTES = 400
const ENTRY_BYTES = 220

export function writeIdempotence(writer: RdbWriter, idempotence: IdempotencePart | undefined): void {
  const { durationS, sizeMax, added, duplicates } = idempotence?.totals ?? NOTHING
  writer.length(durationS)
  writer.length(sizeMax)
  writer.length(idempotence?.producerCount ?? 0)
  for (const producer of idempotence?.producers() ?? []) {
    writer.string(producer.name)
    writer.length(producer.size)
    for (const { digest, id } of producer.contents()) {
      writer.string(Buffer.concat([DIGEST_WORD, Buffer.from(digest, 'latin1')]))
      writer.id(id)
    }
  }
  writer.length(added)
  writer.length(duplicates)
}

const NOTHING = { ...UNTOUCHED, added: 0, duplicates: 0 }

/** @throws PayloadError */
export function* readIdempotence(reader: RdbReader, stream: Stream): Steps {
  const limits = { durationS: reader.length(), sizeMax: reader.length() }
  const { durationS, sizeMax } = limits
  if (durationS < 1 || durationS > DURATION_S_MAX || sizeMax < 1 || sizeMax > SIZE_MAX) {
    throw new PayloadError('a window of idempotence beyond its bounds')
  }
  const producers = reader.count(PRODUCER_BYTES_MIN)
  for (let rest = producers; rest > 0; rest--) {
    const name = reader.text()
    if (name === '' || stream.idempotence.hasProducer(name))
      throw new PayloadError('a producer without a name, or two of one name')
    reader.spend(PRODUCER_BYTES + name.length)
    addPart(stream, { kind: 'producer', name, entries: readEntries(reader), limits })
    if (reader.shouldPause) yield
  }
  const added = reader.length()
  const duplicates = reader.length()
  const untouched = durationS === UNTOUCHED.durationS && sizeMax === UNTOUCHED.sizeMax
  if (untouched && producers === 0 && added === 0 && duplicates === 0) return
  addPart(stream, { kind: 'idempotence', totals: { ...limits, added, duplicates } })
}

function* readEntries(reader: RdbReader): Generator<IdempotentEntry> {
  for (let rest = reader.count(ENTRY_BYTES_MIN); rest > 0; rest--) {
    reader.spend(ENTRY_BYTES)
    const word = reader.string()
    if (word.length === 0) throw new PayloadError('an idempotent ID that is empty')
    const digest = digestOf(word)
    const id = reader.id()
    const idMs = timeOf(id.msHi * TWO_32 + id.msLo)
    const { nowMs = idMs } = reader.limits
    yield { digest, id, addedMs: idMs < TIMESTAMP_MIN_MS ? nowMs : Math.min(idMs, nowMs) }
  }
}

function digestOf(word: Buffer): string {
  const length = DIGEST_WORD.length
  const ours = word.length === length + DIGEST_BYTES && word.compare(DIGEST_WORD, 0, length, 0, length) === 0
  return ours ? word.latin1Slice(length) : digestOfId(word)
}
