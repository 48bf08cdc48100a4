// Keeps a default dead-letter stream apart from a user's stream of the same name. Whichever has entries first keeps the
// key. The other's entries are refused, and its dead letters wait.

import { deadLetterSuffix } from 'millrace-shared/queue-defaults'
import { quoting, ReplyError, unlessCorrupt } from '../../../base/errors.js'
import { ID_MAX, ID_MIN, isZeroId } from '../../../base/stream-id.js'
import { deliveryOf, jobsOf, jobsOfGroup, letterOriginsOf, policyOf } from '../../../types/queue/accessors.js'
import { wordsOf } from '../../../types/queue/delivery/entry-fields.js'
import { usesDefaultTarget } from '../../../types/queue/delivery/group-policy.js'
import { LETTERS_FROM, namedSourceOf, originOf } from '../../../types/queue/prefix/letter-origins.js'
import { someExtendedGroup } from '../../../types/stream/stream-api.js'
import type { StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import type { KeyedGroup } from '../../stream/target.js'
import type { CommandContext } from '../../table/context.js'
import { queuesOf } from '../queues-of.js'

/** The first field of a letter begins with it, whether the server, a worker or a tool adds the letter. */
const LETTER_FIELD = 'dead.'

function endsWithLetter(stream: StreamValue): boolean {
  const newest = stream.range(ID_MIN, ID_MAX, 1, 'backwards').first()
  return newest !== undefined && wordsOf(newest).next().value?.latin1Slice().startsWith(LETTER_FIELD) === true
}

/** A job queue stores the default name as its DEADLETTER. */
function writesByDefault(stream: StreamValue, group: StreamGroup, key: string): boolean {
  const policy = deliveryOf(group)?.policy ?? {}
  return usesDefaultTarget(policy) || (policy.deadLetter === key && jobsOfGroup(stream, group) !== undefined)
}

/** The key whose default dead-letter stream has this name. */
function sourceOf({ db }: CommandContext, key: string): string | undefined {
  const source = namedSourceOf(key)
  return source !== undefined && key === source + deadLetterSuffix(source, queuesOf(db).isCluster) ? source : undefined
}

/** Whether the group's dead-letter stream `key` has that name by default, and is in use for something else. */
export function isNamesake(ctx: CommandContext, source: KeyedGroup, key: string, stream: StreamValue): boolean {
  if (sourceOf(ctx, key) !== source.key || !writesByDefault(source.stream, source.group, key)) return false
  if (letterOriginsOf(stream)[LETTERS_FROM] !== undefined) return false
  if (jobsOf(stream) !== undefined || (policyOf(stream)?.schedule.count ?? 0) > 0) return true
  if (isZeroId(stream.lastId)) return false
  // A letter would take the stream out of its prefix's groups.
  if (queuesOf(ctx.db).prefixes?.sharesPrefix(key, source.key) && stream.group(source.group.name)) return true
  if (stream.length > 0) return !unlessCorrupt(() => endsWithLetter(stream), true)
  // Its groups have drained it, and expect letters only if there were some.
  const hasWritten = (group: StreamGroup): boolean => (deliveryOf(group)?.record.counter('dead-lettered') ?? 0) > 0
  return stream.groupCount > 0 && !someExtendedGroup(source.stream, hasWritten)
}

/**
 * Before a stream gets an entry or becomes a job queue.
 * @param fieldsAt the index of the entry's first field in the request
 * @throws ReplyError if it is a default dead-letter stream, and the entry is no letter
 */
export function requireOrdinaryStream(ctx: CommandContext, key: string, stream?: StreamValue, fieldsAt?: number): void {
  const source = ctx.replaying ? undefined : sourceOf(ctx, key)
  if (source === undefined || stream === undefined) return
  if (fieldsAt !== undefined && ctx.request.text(fieldsAt).startsWith(LETTER_FIELD)) return
  const hasLetters = (): boolean => {
    const entry = endsWithLetter(stream) ? ctx.db.peek(source) : undefined
    const writer = entry?.type === 'stream' ? (entry.value as StreamValue) : undefined
    return writer?.isExtended === true && someExtendedGroup(writer, group => writesByDefault(writer, group, key))
  }
  const origin = letterOriginsOf(stream)[LETTERS_FROM]
  if (origin !== source && origin !== originOf(key, source) && !unlessCorrupt(hasLetters, false)) return
  throw new ReplyError(quoting`ERR the key is the dead-letter stream of '${source}', and takes only dead letters`)
}
