// Failover under Redis Sentinel: node examples/sentinel/run.mjs [JOBS]
// Starts a primary, two replicas and three sentinels on loopback, and kills the primary halfway through the jobs while
// the workers go on. Exits with status 0 when every job is done and the old primary has rejoined as a replica.
// Needs redis-server on the PATH, or its path in REDIS_SERVER.

import { spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { Redis } from 'ioredis'
import { ensureGroup, Worker } from 'millrace-client'

const JOBS = Number(process.argv[2] ?? 10_000)
const BATCH = Math.min(1000, Math.ceil(JOBS / 10))
const HOST = '127.0.0.1'
const MILLRACE = fileURLToPath(new URL('../../dist/millrace.js', import.meta.url))
if (!Number.isInteger(JOBS) || JOBS < 2) fail('usage: node examples/sentinel/run.mjs [JOBS], with at least 2 jobs')

const root = mkdtempSync(join(tmpdir(), 'millrace-sentinel-'))
const processes = new Map()
process.on('exit', () => {
  for (const child of processes.values()) child.kill('SIGKILL')
  rmSync(root, { recursive: true, force: true, maxRetries: 5 })
})
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))

const ports = await freePorts(6)
const [servers, sentinels] = [ports.slice(0, 3), ports.slice(3)]
const admin = new Map(ports.map(port => [port, client({ host: HOST, port, lazyConnect: true })]))

// Sentinel makes each server rewrite its configuration file, so that the role survives a restart.
for (const port of servers) {
  configure(port, [`dir "${root}/${port}"`, port === servers[0] ? '' : `replicaof ${HOST} ${servers[0]}`])
  startServer(port)
}
for (const port of servers.slice(1)) await until(() => isInSync(port))
for (const port of sentinels) {
  configure(port, [
    `sentinel monitor jobs ${HOST} ${servers[0]} 2`,
    'sentinel down-after-milliseconds jobs 3000',
    'sentinel failover-timeout jobs 10000',
  ])
  start(port, process.env.REDIS_SERVER ?? 'redis-server', [`${port}.conf`, '--sentinel'])
}
for (const port of sentinels) await until(async () => /slaves=2,sentinels=3/.test(await admin.get(port).info()))
console.log(`primary ${servers[0]}, replicas ${servers.slice(1).join(' ')}, sentinels ${sentinels.join(' ')}`)

const redis = viaSentinel()
await ensureGroup(redis, 'jobs', 'workers', { ackWaitMs: 2000 })
// The stream must remember a whole batch, for as long as it may be repeated.
await redis.call('XCFGSET', 'jobs', 'IDMP-MAXSIZE', BATCH, 'IDMP-DURATION', 3600)
for (const name of ['ann', 'bob', 'cat']) await work(name)

let killed
for (let first = 0; first < JOBS; first += BATCH) {
  const adding = add(first, Math.min(first + BATCH, JOBS))
  if (killed === undefined && first + BATCH > JOBS / 2) {
    killed = await primaryPort()
    processes.get(killed).kill('SIGKILL')
    const since = performance.now()
    console.log(`killed primary ${killed} after ${first} jobs`)
    await until(async () => (await primaryPort()) !== killed)
    console.log(`Sentinel promoted ${await primaryPort()} after ${((performance.now() - since) / 1000).toFixed(1)} s`)
  }
  await adding
}
await until(async () => (await redis.scard('done')) === JOBS)
console.log(`${JOBS} of ${JOBS} jobs done, from ${await redis.xlen('jobs')} entries`)

startServer(killed)
await until(async () => (await isInSync(killed)) && (await admin.get(killed).scard('done')) === JOBS)
console.log(`${killed} is back as a replica and has all results`)
process.exit(0)

/** Repeats some writes until a replica has them, because a failover loses the others. */
function replicate(write) {
  return until(async () => {
    const connection = redis.stream
    const pipeline = redis.pipeline()
    write(pipeline)
    const replies = await pipeline.wait(1, 1000).exec()
    // WAIT on a new primary says nothing about what the old one acknowledged.
    return redis.stream === connection && replies.every(([error]) => error === null) && replies.at(-1)[1] >= 1
  })
}

/** IDMP keeps the repeats from adding a job twice. */
function add(from, to) {
  return replicate(pipeline => {
    for (let job = from; job < to; job++) pipeline.xadd('jobs', 'IDMP', 'producer', job, '*', 'job', job)
  })
}

/** A failover can lose an acknowledgement, so a job may come again and its work is idempotent. */
async function work(consumer) {
  const handler = entries => replicate(pipeline => entries.forEach(({ fields }) => pipeline.sadd('done', fields.job)))
  const worker = await Worker.start({ redis, key: 'jobs', group: 'workers', consumer, batch: { size: 50 }, handler })
  worker.on('error', error => console.log(`${consumer} retries: ${error.message}`))
}

function viaSentinel() {
  return client({ name: 'jobs', sentinels: sentinels.map(port => ({ host: HOST, port })) })
}

function client(options) {
  return new Redis({ protocol: 2, maxRetriesPerRequest: null, retryStrategy: () => 200, ...options }).on(
    'error',
    () => {},
  )
}

async function primaryPort() {
  return Number((await admin.get(sentinels[0]).call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'jobs'))[1])
}

async function isInSync(port) {
  return (await admin.get(port).info('replication')).includes('master_link_status:up')
}

function configure(port, lines) {
  writeFileSync(join(root, `${port}.conf`), [`bind ${HOST}`, `port ${port}`, ...lines, ''].join('\n'))
}

function startServer(port) {
  start(port, process.execPath, [MILLRACE, `${port}.conf`])
}

function start(port, program, args) {
  const child = spawn(program, args, { cwd: root, stdio: ['ignore', 'pipe', 'inherit'] })
  let log = ''
  child.stdout.on('data', text => (log += text))
  child.on('error', error => fail(`cannot start ${program}: ${error.message}`))
  child.on('close', status => child.killed || fail(`${log}the process on port ${port} ended with status ${status}`))
  processes.set(port, child)
}

/** The kernel gives ports from 32768 up to other sockets, which could take one while its server is not listening. */
async function freePorts(count) {
  const found = new Set()
  while (found.size < count) {
    const port = randomInt(10_000, 12_000)
    const probe = createServer().listen(port, HOST)
    try {
      await once(probe, 'listening')
      await once(probe.close(), 'close')
      found.add(port)
    } catch (error) {
      if (error.code !== 'EADDRINUSE') throw error
    }
  }
  return [...found]
}

async function until(condition) {
  const limit = setTimeout(() => fail(`gave up waiting for ${condition}`), 120_000)
  while (!(await condition())) await sleep(100)
  clearTimeout(limit)
}

function fail(message) {
  console.error(message)
  process.exit(1)
}
