// How far the load of a file has come. The receipt is a string key beside the stream, which changes in one step with
// the entries. So it is right after a crash of the tool or of the server, and after a failover.

import { hash } from 'node:crypto'
import { positionOf } from 'millrace-client/internal'
import { hashSlot } from 'millrace-shared/hash-slot'
import { deadLetterKey } from '../../base/dead-letter-key.js'
import { UsageError } from '../../base/errors.js'
import { quoted } from '../../integrity/finding-text.js'
import type { PackedBatch } from './packed-batch.js'
import { bytesOf } from './server.js'
import type { Server } from './server.js'

/** A tool may be killed between its last entry and its exit, so a finished load is remembered for a while. */
const FINISHED_S = 86_400

/**
 * KEYS: the stream, and the receipt if there is one. ARGV: the receipt's expected value, the entries that it counts,
 * eight digits of checksum for each new entry, and the packed batch.
 * Replies with the number of entries done, how many of them were there before, the receipt, and any refusal.
 */
const ADD_ENTRIES = `
local call, pcall, stream, receipt = redis.call, redis.pcall, KEYS[1], ARGV[1]
if KEYS[2] and (call('GET', KEYS[2]) or '') ~= receipt then
  return redis.error_reply('ERR another load of this file is under way')
end
local function isStored(_, ...)
  local words = {...}
  local entry = words[1] ~= '*' and pcall('XRANGE', stream, words[1], words[1])[1]
  if not entry or #entry[2] ~= #words - 1 then return false end
  for i, word in ipairs(entry[2]) do if word ~= words[i + 1] then return false end end
  return true
end
local function add(after, ...) return after, pcall('XADD', stream, ...) end
local take, packed, at, done, known, lastId, refusal = cmsgpack.unpack_limit, ARGV[4], 0, 0, 0
while at >= 0 do
  local from, count = take(packed, 1, at)
  local id
  at, id = add(take(packed, count, from))
  if type(id) == 'table' then
    if not isStored(take(packed, count, from)) then refusal = id.err break end
    id, known = select(2, take(packed, 1, from)), known + 1
  end
  done, lastId = done + 1, id
end
if KEYS[2] and done > 0 then
  receipt = string.format('%.0f %s %s', ARGV[2] + done, ARGV[3]:sub(8 * done - 7, 8 * done), lastId)
  call('SET', KEYS[2], receipt)
end
return {done, known, receipt, refusal}`

export interface Receipt {
  /** Named after the file's first entry, so that it is found after a later line was corrected, or the file moved. */
  readonly key: string
  /** Entries, their checksum, the last one's ID, and once the load has finished a digest of the file's path. */
  value: string
}

export interface Loaded {
  readonly entries: number
  readonly checksum: number
  readonly lastId: string
  readonly isFinished: boolean
  /** The stream certainly lacks some of these entries. */
  readonly isTrimmed: boolean
}

export interface Addition {
  /** The first so many entries of the batch are in the stream. */
  readonly done: number
  /** So many of them were there before, with the same ID and fields. */
  readonly known: number
  /** Why the next one is not. */
  readonly refusal: string | undefined
}

const digestOf = (data: string | Buffer): string => hash('sha256', data).slice(0, 16)

export async function findReceipt(server: Server, stream: string, first: PackedBatch): Promise<Receipt> {
  const name = `load-${digestOf(first.fieldsOfFirst)}`
  // A name that begins with the stream's is within the same ACL pattern. Unpaired braces can put it in another slot.
  let key = deadLetterKey(`${stream}:${name}`, stream)
  if (hashSlot(key) !== hashSlot(stream)) key = deadLetterKey(`${name}-${digestOf(stream)}`, stream)
  try {
    return { key, value: (await server.send<Buffer | null>('GET', key))?.toString() ?? '' }
  } catch (error) {
    const purpose = `the key ${quoted(key)} records how far the load has come. A load from a pipe needs none`
    throw new UsageError(`${server.describe(error)}; ${purpose}.`)
  }
}

/** Undefined if the stream has been deleted since, or if the receipt is that of another file that was finished. */
export async function loadedBy(
  server: Server,
  stream: string,
  { value }: Receipt,
  path: string,
): Promise<Loaded | undefined> {
  const [entries, checksum, lastId, finishedPath] = value.split(' ') as (string | undefined)[]
  if (lastId === undefined || (finishedPath ?? digestOf(path)) !== digestOf(path)) return undefined
  const [info, last] = [await server.infoOf(stream), positionOf(lastId)]
  if (info === undefined || info.head < last || info.added < Number(entries)) return undefined
  if (info.added === info.length && info.first! > last) return undefined
  const isTrimmed = info.length < Number(entries) || info.first! > last
  return {
    entries: Number(entries),
    checksum: parseInt(checksum!, 16),
    lastId,
    isFinished: finishedPath !== undefined,
    isTrimmed,
  }
}

/** Stops at the first entry that the server refuses, so that the stream never has a later line without it. */
export async function addEntries(
  { connection }: Server,
  stream: string,
  receipt: Receipt | undefined,
  batch: PackedBatch,
): Promise<Addition> {
  const words: (string | Buffer)[] = receipt === undefined ? [] : [bytesOf(receipt.key)]
  const checksums = receipt === undefined ? '' : checksumsOf(batch)
  words.push(receipt?.value ?? '', String(batch.before), checksums, batch.bytes)
  const [done, known, value, refusal] = await connection.atMostOnce(() =>
    connection.sendAround<[number, number, Buffer, Buffer?]>(
      'EVAL',
      [ADD_ENTRIES, receipt === undefined ? 1 : 2],
      bytesOf(stream),
      words,
    ),
  )
  if (receipt !== undefined) receipt.value = value.toString()
  return { done, known, refusal: refusal?.toString() }
}

export async function finishReceipt(server: Server, { key, value }: Receipt, path: string): Promise<void> {
  await server.send('SET', key, [...value.split(' ', 3), digestOf(path)].join(' '), 'EX', FINISHED_S)
}

function checksumsOf({ checksums }: PackedBatch): string {
  return Buffer.from(Uint32Array.from(checksums).buffer).swap32().toString('hex')
}
