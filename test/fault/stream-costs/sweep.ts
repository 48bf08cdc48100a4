// Every stream command and option on each shape of stream, at two sizes, warm and cold. The checks count work, and
// compare the larger size with the smaller one.

import type { Test } from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { LONG_REPLY_BYTES } from '../../../src/commands/shared/long-reply.js'
import type { MillraceServer } from '../../../src/server/server.js'
import type { Stream } from '../../../src/types/stream/stream.js'
import { startInProcess } from '../../support/in-process.js'
import { sized } from '../../support/seeded.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'
import { Meter } from './meter.js'
import type { Work } from './meter.js'
import { requestsFor } from './requests.js'
import { SHAPES, waitOf } from './shapes.js'
import type { Shape } from './shapes.js'

const STEP_ENTRIES = 250
const KIB = 1024
/** A short run sends every nth request, and other ones for the next shape and for cold data. */
const STRIDES = sized({ local: 7, whole: 3 }, { local: 1, whole: 1 })

/** Work that may grow although the request is short: the request, the shapes, and why. */
const GROWING: readonly [RegExp, RegExp, string][] = [
  [/^XINFO (GROUPS|STREAM s FULL)/, /^groups/, 'it lists every group'],
  [/^XINFO (CONSUMERS|STREAM s FULL)/, /^consumers/, 'it lists every consumer'],
  [/ ACKED\b/, /^groups/, 'any group may need the entry'],
  [/^XSETID .*ENTRIESADDED|^XCFGGET s$/, /^groups/, 'it checks the position of every group'],
  [/^XCFGGET s STATE/, /^groups|producers/, 'it counts the state of every group and producer'],
  [/^XCFGGET s .*DIGEST/, /./, 'it reads all of the state, in steps'],
  [
    /^X(ADD|TRIM) .*MAXLEN.*ACKED|^XTRIM .* ACKED/,
    /^pending entries$|^large|^jobs/,
    'it passes over pending entries, as Redis does',
  ],
]

/** These take a batch of a fixed size, which is above that of the streams here. ../bounded-work/ has longer ones. */
const BATCHED: readonly [RegExp, RegExp][] = [
  [/^XREADGROUP GROUP g ann (?!COUNT)(?!.* 0\b).*>|^XAUTOCLAIM s g bob 0 0 COUNT/, /./],
  [/^XREADGROUP GROUP g ann STREAMS s s 0 >/, /^(?!pending entries$)/],
  [/^XAUTOCLAIM s g bob \d+ 0 COUNT/, /trimmed/],
  [/^XCFGSET s (QUEUE|GROUP g (FAIRBY|PRIORITYBY|FILTER|ORDERBY))/, /./],
  [
    /^XGROUP (DESTROY|SETID)|^XJOB[A-Z]+ s (ONCE token )?0 STATE|^XTENANT|^XREADGROUP GROUP g ann (?!COUNT).*>/,
    /^jobs/,
  ],
]
const BATCH_BYTES_MAX = 512 * KIB
/** The syntax of Millrace's own commands admits combinations that they refuse. */
const OWN_COMMANDS = /^X(CFG|JOB|SCHEDULE|TENANT)/

/** These return entries, or need their fields. */
const READS_ENTRIES =
  /^X(RANGE|REVRANGE|READ|READFOLLOWED|READGROUP|INFO STREAM)\b|^X(AUTO)?CLAIM s g bob 0 (?!.*JUSTID)/

interface Result {
  readonly line: string
  readonly isWhole: boolean
  readonly reply: string
  readonly work: Work
}

/** The names of groups, consumers and producers stay indexed: the first use of a stream reads them once. */
async function makeCold(server: MillraceServer): Promise<void> {
  await unloadEverything(server)
  const stream = server.keyspace.database(0).peek('s')!.value as Stream
  stream.group('g')!.consumer('ann')
  if (stream.usesIdempotence) stream.idempotence.find('nobody', '', 0)
  server.keyspace.rows.cache.unloadParts(Infinity)
}

async function sweep(t: Test, meter: Meter, shape: Shape, size: number, isCold: boolean): Promise<Result[]> {
  const clock = new FakeClock(1_800_000_000_000)
  const values = { streamStepEntries: STEP_ENTRIES, packedMaxBytes: 0, appendfsync: 'no' } as const
  const manual = ({ timers }: MillraceServer): void => void (timers.manual = true)
  const { server, connect } = await startInProcess(t, tempDir(t), values, manual, { clock })
  const [client, other] = [await connect(), await connect()]
  const id = (await client.text('CLIENT', 'ID')).slice(1).trim()
  await shape.fill(client, size)
  await client.text('COPY', 's', 's', 'DB', 1)
  clock.advance(1000)
  for (let i = 0; i < (shape.readers?.(size) ?? 0); i++)
    void (await connect()).text(...waitOf(i)).catch(() => undefined)
  const results: Result[] = []
  const digest = await client.text('DEBUG', 'DIGEST-VALUE', 's')
  const offset = SHAPES.indexOf(shape) + Number(isCold)
  for (const [i, { line, isWhole }] of requestsFor(shape.length(size)).entries()) {
    if ((i + offset) % (isWhole ? STRIDES.whole : STRIDES.local) !== 0) continue
    if (isCold) await makeCold(server)
    const answer = client.text.bind(client, ...line.split(' '))
    const { reply, work } = await meter.measure(async () => {
      const answered = answer()
      // The clock stands still, so a blocked command is ended from outside.
      const unblock = setInterval(() => void other.text('CLIENT', 'UNBLOCK', id), 20)
      return answered.finally(() => clearInterval(unblock))
    })
    results.push({ line, isWhole, reply: reply.slice(0, 100), work })
    if (reply.startsWith('-') && !isCold && (work.changedBytes > 0 || work.journalBytes > 0)) {
      t.equal(await client.text('DEBUG', 'DIGEST-VALUE', 's'), digest, `refused and changes nothing: ${line}`)
    }
    if (work.journalBytes > 0)
      await client.lines(['FLUSHDB', 'XPREFIXDEL other:', 'SELECT 1', 'COPY s s DB 0', 'SELECT 0'])
  }
  // No CLIENT UNBLOCK may be on its way when the connection is closed.
  await other.text('PING')
  await server.close({ save: false })
  return results
}

function faultsOf(shape: Shape, small: Result, large: Result): string[] {
  const faults: string[] = []
  const bound = (what: keyof Work, slack: number): void => {
    if (large.work[what] > 2 * small.work[what] + slack)
      faults.push(`${what} ${small.work[what]} -> ${large.work[what]}`)
  }
  const isAmong = (list: readonly (readonly [RegExp, RegExp, ...string[]])[]): boolean =>
    list.some(([line, name]) => line.test(large.line) && name.test(shape.name))
  if (isAmong(BATCHED)) return large.work.changedBytes > BATCH_BYTES_MAX ? [`${large.line}: a long batch`] : []
  bound('changedBytes', 32 * KIB)
  if (large.work.replyBytes > LONG_REPLY_BYTES + 64 * KIB) faults.push(`a reply of ${large.work.replyBytes} bytes`)
  if (!large.isWhole && !isAmong(GROWING)) {
    bound('pages', 5)
    bound('entryBytes', 32 * KIB)
    bound('pendingBytes', 24 * KIB)
    bound('parts', 20)
  }
  if (shape.name === 'large entries' && !READS_ENTRIES.test(large.line) && large.work.entryBytes > 0) {
    faults.push(`${large.work.entryBytes} bytes of entries`)
  }
  if (!OWN_COMMANDS.test(large.line) && /^-ERR (syntax|wrong number|unknown|value is not|Invalid)/.test(large.reply))
    faults.push(large.reply.trim())
  return faults.map(fault => `${large.line}: ${fault}`)
}

export function sweepShapes(t: Test, shapes: readonly Shape[], isCold: boolean): void {
  for (const shape of shapes) {
    t.test(shape.name, async t => {
      const meter = new Meter(t)
      const { size } = shape
      const small = await sweep(t, meter, shape, size, isCold)
      const large = await sweep(t, meter, shape, 10 * size, isCold)
      t.equal(small.length, large.length)
      t.same(
        large.flatMap((result, i) => faultsOf(shape, small[i], result)),
        [],
      )
    })
  }
}
