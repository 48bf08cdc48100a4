// Writes a format fixture with a built release, and records what that release answered about the data:
//   MILLRACE_MAIN=<checkout>/dist/millrace.js node --import tsx test/compatibility/formats/generate.ts <archive>.tar.br

import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Redis } from 'ioredis'
import { startServer } from '../../support/start-server.js'
import { pack } from './archive.js'
import { writeArrivals } from './arrival-workload.js'
import { writeAttempts } from './attempt-workload.js'
import { chunkValuesOf, writeChunks } from './chunk-workload.js'
import { writeCompressed } from './compression-workload.js'
import { writeCopies } from './copy-workload.js'
import { deadJobsOf, writeDeadJobs } from './dead-job-workload.js'
import { delaysOf, writeDelays } from './delay-workload.js'
import { deltaValuesOf, writeDeltas } from './delta-workload.js'
import { scheduleOnce, writeFair } from './fair-workload.js'
import { jobsOf, writeJobs } from './job-workload.js'
import { writeMovedLetters } from './moved-letter-workload.js'
import { namedSchedulesOf, writeNamedSchedules } from './named-workload.js'
import { ownPoliciesOf, writeOwnPolicies } from './own-workload.js'
import { policiesOf, POLICY_KEYS, writePolicies } from './policy-workload.js'
import { PREFIXES, writePrefix } from './prefix-workload.js'
import { writeGroups } from './group-workload.js'
import { writeReplays } from './replay-workload.js'
import { writeTenants } from './tenant-workload.js'
import { writeTotal } from './total-workload.js'
import { run, stateOf, streamOf, writeRound } from './workload.js'

const main = process.env.MILLRACE_MAIN
const [archive] = process.argv.slice(2)
if (main === undefined || archive === undefined) throw new Error('Set MILLRACE_MAIN and name the archive to write.')
const root = mkdtempSync(join(tmpdir(), 'millrace-fixture-'))
const expected: Record<string, unknown> = {}
/** The tests run at the time of the last write, when the first idempotency IDs must still be known. */
const deadlineMs = Date.now() + 100_000

/** Runs a server in the directory `name` and kills it. */
async function session(name: string, work: (client: Redis) => Promise<unknown>, databases = 16): Promise<void> {
  const args = ['--bind', '127.0.0.1', '--checkpoint-replay-records', '0', '--databases', String(databases)]
  const server = await startServer({ dir: join(root, name), args })
  const client = new Redis(server.port, '127.0.0.1', { protocol: 2 })
  try {
    await work(client)
  } finally {
    client.disconnect()
    await server.kill9()
  }
}

await session('store', async client => {
  await writeRound(client, 1)
  await client.save()
  expected.store = await stateOf(client)
  expected.stream = await streamOf(client, 'stream')
})
execFileSync(main, ['dump-stream', join(root, 'store'), 'stream', join(root, 'stream-file')])
cpSync(join(root, 'store'), join(root, 'journal'), { recursive: true })
await session('journal', async client => {
  await writeRound(client, 2)
  expected.journal = expected.backup = await stateOf(client)
  execFileSync(main, ['backup', join(root, 'journal'), join(root, 'backup')])
})

// Limits changed at run time, and a high database number: version 1 recorded neither completely.
await session('limits', async client => {
  await run(client, 'CONFIG SET proto-max-bulk-len 513mb', 'SETBIT bits 4294967296 1', 'DEL bits')
  for (const [key, size] of [
    ['narrow', 1],
    ['wide', 100],
  ]) {
    const add = (id: string): string => `XADD ${key} IDMP p ${id} * n 1`
    await run(client, 'MULTI', 'INCR n', `CONFIG SET stream-idmp-maxsize ${size}`, add('a'), 'EXEC', add('b'), add('a'))
  }
  expected.limits = await stateOf(client)
})
await session('databases', client => run(client, 'SET k 1', 'SET other 1', 'SELECT 256', 'RPUSH k a'), 300)

await session('policies', async client => {
  const [stored, journaled] = POLICY_KEYS
  await writePolicies(client, stored)
  await client.save()
  execFileSync(main, ['dump-stream', join(root, 'policies'), stored, join(root, 'policy-file')])
  await writePolicies(client, journaled)
  for (const key of POLICY_KEYS) expected[key] = await policiesOf(client, key)
})

await session('fair', async client => {
  const [stored, journaled] = POLICY_KEYS
  const write = async (key: string): Promise<void> => {
    await writeFair(client, key)
    expected[`token of ${key}`] = await run(client, scheduleOnce(key))
  }
  await write(stored)
  // Until the timers have refilled the token buckets.
  await sleep(1000)
  await client.save()
  execFileSync(main, ['dump-stream', join(root, 'fair'), stored, join(root, 'fair-file')])
  await write(journaled)
})

await session('tenants', async client => {
  await writeTenants(client, 'stored')
  await client.save()
  await writeTenants(client, 'journaled')
})

await session('attempts', async client => {
  await writeAttempts(client, 'stored')
  await client.save()
  await writeAttempts(client, 'journaled')
})

await session('own', async client => {
  await writeOwnPolicies(client, 'stored')
  await client.save()
  await writeOwnPolicies(client, 'journaled')
  expected.own = await ownPoliciesOf(client)
})

await session('named', async client => {
  await writeNamedSchedules(client, 'stored')
  await client.save()
  execFileSync(main, ['dump-stream', join(root, 'named'), 'stored:paged', join(root, 'named-file')])
  await writeNamedSchedules(client, 'journaled')
  expected.named = await namedSchedulesOf(client)
})

await session('deltas', async client => {
  await writeDeltas(client)
  expected.deltas = await deltaValuesOf(client)
})

await session('chunks', async client => {
  await writeChunks(client)
  expected.chunks = await chunkValuesOf(client)
})

await session('jobs', async client => {
  await writeJobs(client, 'stored')
  await client.save()
  await writeJobs(client, 'journaled')
  expected.jobs = await jobsOf(client)
  execFileSync(main, ['backup', join(root, 'jobs'), join(root, 'jobs-backup')])
})

await session('dead-jobs', async client => {
  await writeDeadJobs(client, 'stored')
  await client.save()
  await writeDeadJobs(client, 'journaled')
  expected.deadJobs = await deadJobsOf(client)
})

await session('moved-letters', async client => {
  await writeMovedLetters(client, 'stored')
  await client.save()
  await writeMovedLetters(client, 'journaled')
})

await session('arrivals', async client => {
  await writeArrivals(client, 'stored')
  await client.save()
  await writeArrivals(client, 'journaled')
})

await session('totals', async client => {
  await writeTotal(client, 'stored')
  await client.save()
  await writeTotal(client, 'journaled')
})

await session('copies', async client => {
  await writeCopies(client, (expected.dateMs = Date.now()))
  execFileSync(main, ['dump-stream', join(root, 'copies'), 'original', join(root, 'copies-file')])
})

await session('delays', async client => {
  await writeDelays(client, 'stored')
  await client.save()
  await writeDelays(client, 'journaled')
  expected.delays = await delaysOf(client)
})

await session('prefixes', async client => {
  await writePrefix(client, PREFIXES[0])
  await client.save()
  await writePrefix(client, PREFIXES[1])
})

await session('replays', async client => {
  await writeReplays(client, 'stored')
  await client.save()
  await writeReplays(client, 'journaled')
})

await session('groups', async client => {
  await writeGroups(client, 'stored')
  await client.save()
  await writeGroups(client, 'journaled')
})

await session('compression', async client => {
  await writeCompressed(client, 'stored')
  await client.save()
  await writeCompressed(client, 'journaled')
})

if (Date.now() >= deadlineMs) throw new Error('The idempotency IDs have expired. Repeat on a less busy machine.')
writeFileSync(join(root, 'expected.json'), JSON.stringify({ ...expected, nowMs: Date.now() }))
pack(root, archive)
rmSync(root, { recursive: true })
