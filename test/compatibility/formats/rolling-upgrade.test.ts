// A cluster of an earlier release is upgraded node by node under writes. RELEASE_MAIN names the program of that
// release, which scripts/build-release.sh builds.

import { createRequire } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import { needsEtcd, startCluster, until } from '../../cluster/harness.js'

const release = process.env.RELEASE_MAIN
const skip = needsEtcd.skip || (release === undefined && 'RELEASE_MAIN names no earlier release')
const KEYS = Array.from({ length: 40 }, (_, i) => `inbox:${i}`)

for (const first of ['replicas', 'primaries']) {
  t.test(`with the ${first} first, and slots moving both ways, nothing acknowledged is lost`, { skip }, async t => {
    const cluster = await startCluster(t, { shards: 2, replicas: 2, release })
    await cluster.healthy()
    for (const key of KEYS) await cluster.call(key, 'XGROUP', 'CREATE', key, 'g', 0, 'MKSTREAM')
    const acknowledged = new Map(KEYS.map(key => [key, [] as string[]]))
    let isRunning = true
    const load = KEYS.map(async key => {
      for (; isRunning; await sleep(400)) {
        await cluster.call<string>(key, 'XADD', key, '*', 'f', 'v').then(
          id => acknowledged.get(key)!.push(id),
          () => undefined,
        )
        await cluster.call(key, 'XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', key, '>').catch(() => undefined)
      }
    })
    const moveSlotOf = async (key: string): Promise<void> => {
      const { id } = await cluster.shardOf(key)
      const other = [...(await cluster.topology()).shards.values()].find(shard => shard.id !== id)!
      const { status, err } = await cluster.cli('rebalance', '--slots', String(hashSlot(key)), '--to', other.id)
      t.equal(status, 0, `${key} has moved`, { err })
    }
    const order = first === 'replicas' ? cluster.nodes.toReversed() : [...cluster.nodes]
    for (const [i, node] of order.entries()) {
      await node.kill(i % 2 === 0 ? 'SIGTERM' : 'SIGKILL')
      await cluster.upgrade(node)
      await cluster.healthy()
      if (i === 0) {
        const upgraded = cluster.nodes.find(({ port }) => port === node.port)!
        await until('an upgraded primary has replicas of the earlier release', async () => {
          if ((await upgraded.info()).role === 'master') return true
          await upgraded.call('CLUSTER', 'FAILOVER')
          return sleep(1000, false)
        })
        await cluster.healthy()
        const define = () => upgraded.call('XPREFIXSET', 'inbox:', 'GROUP', 'all').then(() => true)
        // The reply is UNCONFIRMED while an old primary is slow to read the definition from etcd.
        await until('both releases have the prefix group', define)
      }
      await cluster.healthy()
      for (const key of KEYS.slice(2 * i, 2 * i + 2)) await moveSlotOf(key)
    }
    isRunning = false
    await Promise.all(load)
    for (const [key, ids] of acknowledged) {
      const stored = new Set((await cluster.call<[string][]>(key, 'XRANGE', key, '-', '+')).map(([id]) => id))
      t.ok(ids.length > 0 && ids.every(id => stored.has(id)), `${ids.length} entries of ${key}`)
    }
    for (const shard of (await cluster.topology()).shards.values()) {
      const [primary] = cluster.nodesOf(shard)
      await until('small values are packed', async () => {
        await primary.call('SAVE')
        return Number((await primary.call<string>('INFO', 'storage')).match(/packed_keys:(\d+)/)![1]) > 0
      })
    }
    for (const shard of (await cluster.topology()).shards.values()) {
      const [primary] = cluster.nodesOf(shard)
      t.ok(await until('the prefix group delivers', () => primary.call('XREADPREFIX', 'inbox:', 'all', 'c')))
    }
  })
}

t.test('the libraries of the earlier release work throughout', { skip }, async t => {
  const require = createRequire(release!)
  const [{ JobQueue, StreamGateway }, mail] = ['millrace-client', 'millrace-client/mailbox'].map(name => require(name))
  const cluster = await startCluster(t, { shards: 2, replicas: 1, release })
  await cluster.healthy()
  const seeds = cluster.nodes.map(({ port }) => ({ host: '127.0.0.1', port }))
  const redis = new (require('ioredis').Cluster)(seeds, { maxRedirections: 1000 }).on('error', () => undefined)
  // The libraries need the nodes in order to close, and a teardown would come after that of an upgraded node.
  await using clients = new AsyncDisposableStack()
  clients.defer(() => redis.disconnect())
  const seen = { jobs: new Set(), entries: [], mail: [] }
  const errors = []

  const queue = new JobQueue('jobs', { redis, ackWaitMs: 3000, backoff: { minMs: 10, maxMs: 100 } })
  queue.on('error', () => undefined)
  await queue.work(({ data, attempt }) => {
    if (data % 5 === 0 && attempt === 1) throw new Error('the first attempt fails')
    seen.jobs.add(data)
  })
  const gateway = new StreamGateway({ redis })
  gateway.follow('feed', '0', {
    onEntries: entries => void seen.entries.push(...entries.map(({ id }) => parseInt(id))),
    onError: error => errors.push(error),
  })
  const clock = mail.systemClock
  const mailbox = mail.millraceMailbox(redis, { clock, retentionS: 7 * mail.DAY_S, keyPrefix: 'mail:' })
  const log = new mail.StreamDispatchLog(redis, 'mail:')
  const owner = new mail.Materializer(mailbox, log, { shard: 0, owner: 'o', clock, retriesMax: 1000 })
  await owner.open()
  const stop = new AbortController()
  const owning = owner.run(stop.signal).catch(error => errors.push(error))
  const reader = new mail.MailboxReader(mailbox, new mail.CursorSigner([Buffer.from('a key that signs the tokens')]))
  const inboxes = reader.gateway()
  inboxes.follow('ann', await reader.begin('ann', 0), {
    onEvents: events => void seen.mail.push(...events.map(({ messageId }) => Number(messageId))),
    onError: error => errors.push(error),
  })
  clients.defer(async () => {
    stop.abort()
    inboxes.close()
    await Promise.all([owning, gateway.close(), queue.close({ graceMs: 0 })])
  })

  let [sent, isRunning] = [0, true]
  const send = (n: number): Promise<unknown> => {
    const events = [{ ordinal: 0, messageId: String(n), payload: Buffer.from('text') }]
    const dispatch = { dispatchId: `d${n}`, committedAtMs: Date.now(), recipients: [{ user: 'ann', events }] }
    const isKnown = (error: Error) => error.message.includes('equal or smaller') || Promise.reject(error)
    return Promise.all([
      until('the job is added', () => queue.add(n, { id: `j${n}`, delayMs: n % 3 })),
      until('the entry is added', () => redis.xadd('feed', n, 'f', 'v').catch(isKnown)),
      until('the dispatch is appended', () => log.append({ partition: 0 }, dispatch).then(() => true)),
    ])
  }
  const load = (async () => {
    for (; isRunning; await sleep(10)) await send(++sent)
  })()
  const goesOn = (before = sent) => until('the load goes on', () => sent > before + 20)
  for (const shard of (await cluster.topology()).shards.values()) {
    for (const node of cluster.nodesOf(shard).toReversed()) {
      await goesOn()
      await node.kill('SIGTERM')
      await cluster.upgrade(node)
      await cluster.healthy()
    }
  }
  await goesOn()
  isRunning = false
  await load
  const all = Array.from({ length: sent }, (_, i) => i + 1)
  await until('all has arrived', () => Math.min(seen.jobs.size, seen.entries.length, seen.mail.length) >= sent)
  t.same(
    [seen.entries, seen.mail, [...seen.jobs].sort((a, b) => a - b), errors],
    [all, all, all, []],
    `${sent} of each`,
  )
})
