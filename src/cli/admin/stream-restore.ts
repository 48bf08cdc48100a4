// `millrace restore-stream`: restores a point of an archive into a temporary directory, and loads one of its streams
// into a running server.

import { existsSync, mkdirSync, mkdtempDisposableSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Redis } from 'ioredis'
import { hashSlot } from 'millrace-shared/hash-slot'
import { UsageError } from '../../base/errors.js'
import { timeText } from '../../base/time-text.js'
import { using } from '../../base/using.js'
import { readEvidence } from '../../cluster/evidence/shard-evidence.js'
import { quoted } from '../../integrity/finding-text.js'
import { CONNECTION_OPTIONS, serverTarget, wholeNumber } from './tool-connection.js'
import type { ServerTarget } from './tool-connection.js'
import { Environment } from '../../storage/lmdb/environment.js'
import { findPoint, POINT_OPTIONS } from './archive-point.js'
import { restorePoint } from './archive-restore.js'
import { ownerIn } from './archive-shards.js'
import { Endpoint } from './endpoint.js'
import { LiftedLimits } from './lifted-limits.js'
import { dumpStream } from './stream-dump.js'
import { notLoaded, StreamLoad, verified } from './stream-load.js'
import { tool } from './tool-arguments.js'

const LOAD_REPORT_MS = 2000
/** As statfs reports it. */
const TMPFS_TYPE = 0x01021994

export const restoreStreamTool = tool('restore-stream', {
  summary: 'Brings one stream from an archive into a running server.',
  '<archive>': "a server's archive-dir",
  '<key>': 'the name that the stream had',
  '--as <name>': 'the name that it gets',
  '--from-db <n>': 'the database that it was in (default: the one that it goes to)',
  '--replace': 'takes the place of the key if there is one',
  '--no-policies': 'leaves out policies and scheduled entries',
  '--keep-limits': 'lets its own and inherited retention limits trim it at once',
  '--temp-dir <folder>': 'where the whole data set is restored meanwhile',
  '--no-check': 'does not verify the store of the base backup',
  ...POINT_OPTIONS,
  ...CONNECTION_OPTIONS,
}).action(async ([archive, given], options, output) => {
  const [key, name] = [given, options.as ?? given].map(text => Buffer.from(text).latin1Slice())
  const target = serverTarget(options)
  const database = options.fromDb === undefined ? (target.db ?? 0) : wholeNumber('--from-db', options.fromDb, 2 ** 31)
  const point = await findPoint(archive, options, output, { key, database })
  // Before the long part.
  await withOwner(target, name, async client => {
    if (options.replace === true || (await client.exists(Buffer.from(name, 'latin1'))) === 0) return
    throw new UsageError(`The server has the key ${quoted(name)} already. Choose a name with --as, or add --replace.`)
  })
  const { tempDir = tmpdir() } = options
  if (!existsSync(tempDir)) throw new UsageError(`The folder ${tempDir} does not exist. Name another with --temp-dir.`)
  if (options.tempDir === undefined && statfsSync(tempDir).type === TMPFS_TYPE) {
    output.err(`warning: ${tempDir} is in memory, and takes the whole data set. --temp-dir names a disk instead.\n`)
  }
  using temporary = mkdtempDisposableSync(join(tempDir, 'millrace-restore-'))
  const [dir, file] = [join(temporary.path, 'data'), join(temporary.path, 'stream')]
  mkdirSync(dir)
  output.err(`read from the archive: ${await restorePoint(point, dir, options, output)}\n`)
  requireSlot(dir, key)
  await using(new Environment(join(dir, 'store'), 'read'), environment => {
    try {
      dumpStream(environment, database, key, file, output)
    } catch (error) {
      throw error instanceof UsageError ? new UsageError(`At that time: ${error.message}`) : error
    }
  })
  const heading = verified(file)
  // An expiry may be the very thing that is being undone.
  if (heading.expireAtMs > 0) output.err(`note: Its expiry at ${timeText(heading.expireAtMs)} is not restored.\n`)
  using _ = setInterval(() => output.err(`loading ${heading.length} entries into the server\n`), LOAD_REPORT_MS)
  const limits = options.keepLimits === true ? undefined : new LiftedLimits()
  const report = await withOwner(target, name, async client => {
    const loading = new StreamLoad(client, file, { ...heading, expireAtMs: 0 }, Buffer.from(name, 'latin1'))
    const words = await loading.run(options.replace === true, options.policies, limits)
    if (loading.totalNote !== '') output.err(loading.totalNote)
    return words
  })
  if (limits !== undefined) output.err(limits.note(name))
  output.out(`${quoted(name)}: ${report}\n`)
})

/** What a shard has of another's slot is part of a copy, or left over from one. @throws UsageError */
function requireSlot(dir: string, key: string): void {
  const evidence = readEvidence(dir)
  const owner = evidence && ownerIn(evidence.map, hashSlot(key))
  if (owner === undefined || owner === evidence!.shard.id) return
  throw new UsageError(
    `At that point the key ${quoted(key)} was in shard ${owner}, not in ${evidence!.shard.id}. ` +
      'Choose that one with --shard, and a time or one of its own records.',
  )
}

async function withOwner<T>(target: ServerTarget, key: string, use: (client: Redis) => Promise<T>): Promise<T> {
  using endpoint = await Endpoint.connect(target, true)
  return await use(endpoint.nodeOf(key)).catch(notLoaded)
}
