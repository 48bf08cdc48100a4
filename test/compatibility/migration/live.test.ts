// Replication between Millrace and real servers, in both directions: seeded random commands while links are cut and
// processes killed. The data is compared after every round, so that a later full sync cannot hide a difference.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { info, Proxy, until } from '../../server/replication/harness.js'
import { RespClient } from '../../support/resp-client.js'
import { SEED, Seeded, seeded, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import type { Teardown } from '../../support/temp-dir.js'
import {
  CRASHES_REDIS7,
  differences,
  NOT_PROPAGATED,
  PRODUCTS,
  randomCommands,
  REDIS7,
  REDIS8,
  SAMPLE,
  startRedis,
} from './peers.js'
import type { Peer, Product } from './peers.js'

const RANDOM_ROUNDS = Number(process.env.MIGRATION_ROUNDS ?? 0)
const FIELD_EXPIRY = /\bH(P?EXPIRE|[GS]ETEX)/
/** Timers would go on changing the data during a comparison. */
const TIMERS = /MAXAGE|XSCHEDULE \S+ (NAME \S+ )?(IN 2500|AT \d\d)/
/** A server without XNACK cannot hold a released entry that was deleted. */
const ACK_RELEASED_AND_DELETED = `
  for db = 0, 15 do
    redis.call('SELECT', db)
    for _, key in ipairs(redis.call('SCAN', 0, 'COUNT', 100000, 'TYPE', 'stream')[2]) do
      for _, group in ipairs(redis.call('XINFO', 'GROUPS', key)) do
        for _, row in ipairs(redis.call('XPENDING', key, group[2], '-', '+', 100000)) do
          local id = row[1]
          if row[2] == '' and #redis.call('XRANGE', key, id, id) == 0 then redis.call('XACK', key, group[2], id) end
        end
      end
    end
  end`

interface Member {
  start(flags?: string[]): Promise<Peer>
  /** Log lines about commands that could not be applied. */
  failures(): string[]
}

function millrace(t: Teardown): Member {
  const dir = tempDir(t)
  const logs: (() => string)[] = []
  return {
    async start(flags = []) {
      // Tuning lowers the priority of checkpoints, which a busy machine then starves.
      const { port, kill9, output } = await startServer({ dir, args: ['--runtime-tuning', 'no', ...flags] })
      t.teardown(kill9)
      logs.push(output)
      return { port, dir, stop: kill9, client: await RespClient.connect(port) }
    },
    failures: () =>
      logs
        .flatMap(log => log().split('\n'))
        .filter(
          line =>
            /will be retried|Disconnecting|defect/.test(line) && !/closed the connection|ECONNRESET|EPIPE/.test(line),
        ),
  }
}

function redis(t: Teardown, product: Product, rng: Seeded): Member {
  const dir = tempDir(t)
  const common = '--logfile log --repl-diskless-sync-delay 0 --repl-backlog-size 100mb --repl-diskless-sync'.split(' ')
  return {
    start: (flags = []) => startRedis(t, product, [...common, rng.pick(['yes', 'no']), ...flags], dir),
    // An idempotent ID may be reused before the replica has forgotten it.
    failures: () =>
      readFileSync(join(dir, 'log'), 'latin1')
        .split('\n')
        .filter(line => /CRITICAL/.test(line) && !/xidmprecord/.test(line)),
  }
}

/** A short run has each fault in each direction. In it, relay.test.ts alone follows Valkey through random commands. */
function firstFaults(product: Product, inbound: boolean): string[] {
  const full = ['none', 'link', product === REDIS7 ? 'primary' : 'replica']
  if (product === REDIS7) return sized(inbound ? ['primary'] : ['link', 'primary'], full)
  if (product === REDIS8) return sized(inbound ? ['link', 'replica'] : ['link'], full)
  return sized(inbound ? [] : ['replica'], full)
}

for (const [n, product] of PRODUCTS.entries()) {
  for (const inbound of [true, false]) {
    const faults = firstFaults(product, inbound)
    if (faults.length === 0) continue
    const title = inbound ? `Millrace follows ${product.name}` : `${product.name} follows Millrace`
    t.test(`${title} (SEED=${SEED})`, { ...SLOW, skip: product.skip }, async t => {
      const rng = new Seeded(SEED * 7919 + 2 * n + Number(inbound))
      const members = [millrace(t), redis(t, product, rng)]
      const [source, target] = inbound ? members.reverse() : members
      const excluded = inbound ? [...NOT_PROPAGATED] : [TIMERS]
      if (product === REDIS7) excluded.push(FIELD_EXPIRY, ...CRASHES_REDIS7)
      const lacksRelease = !inbound && product !== REDIS8
      if (lacksRelease) excluded.push(/XCFGSET \S+ GROUP/)
      // Without the directive, Redis 8 is not sent XNACK.
      const version = !inbound && product === REDIS8 ? ['--repl-redis-version', product.target] : []
      if (!inbound) version.push('--repl-allow-loss', 'yes')
      const flags = ['--retries', '25', ...(inbound ? [] : ['--allow-loss'])]
      let primary = await source.start(version)
      await primary.client.lines(SAMPLE.filter(line => !excluded.some(pattern => pattern.test(line))))
      const proxy = await Proxy.start(t, primary.port)
      const follow = ['--replicaof', '127.0.0.1', String(proxy.port)]
      let replica = await target.start(follow)
      for (let round = 0; round < faults.length + RANDOM_ROUNDS; round++) {
        const fault = faults[round] ?? rng.pick(['none', 'none', 'link', 'link', 'replica', 'primary'])
        if (fault === 'link')
          await until('the link is up', async () => (await info(replica.client)).master_link_status === 'up')
        const before = await info(primary.client)
        await randomCommands(
          primary,
          rng,
          excluded,
          () => fault === 'link' && rng.chance(0.2) && proxy.cut(primary.port),
        )
        if (fault === 'replica') replica = await replica.stop().then(() => target.start(follow))
        if (fault === 'primary') {
          proxy.cut()
          if (inbound) await primary.client.text('SAVE')
          primary = await primary.stop().then(() => source.start(version))
          proxy.cut(primary.port)
        }
        await randomCommands(primary, rng, excluded)
        if (lacksRelease) t.equal(await primary.client.text('EVAL', ACK_RELEASED_AND_DELETED, 0), '$-1\r\n')
        await primary.client.text('SET', 'round', `${round}.`)
        await until(
          'the replica has caught up',
          async () =>
            target.failures().length > 0 || (await replica.client.text('GET', 'round')).endsWith(`\n${round}.\r\n`),
        )
        const found = target.failures().length > 0 ? [] : await differences(primary, replica, ...flags)
        if (!t.same([...source.failures(), ...target.failures(), ...found], [], `round ${round}, fault: ${fault}`))
          return
        if (fault === 'link') t.equal((await info(primary.client)).sync_full, before.sync_full, 'it resumed')
      }
      t.same(await replica.client.lines(['REPLICAOF NO ONE', 'SET cut over']), ['+OK\r\n', '+OK\r\n'])
    })
  }
}

t.test('a full sync that cannot be loaded leaves the old data', { ...SLOW, skip: REDIS8.skip }, async t => {
  const target = millrace(t)
  const [primary, replica] = await Promise.all([redis(t, REDIS8, seeded()).start(), target.start()])
  await primary.client.lines(['SET new 1', 'ARSET array 0 x'])
  await replica.client.lines(['SET old 1', `REPLICAOF 127.0.0.1 ${primary.port}`])
  await until('it has failed', () => target.failures().length > 0)
  t.match(target.failures()[0], 'key "array" of database 0: arrays are not supported')
  await until('it has halted', async () => /halted/.test((await info(replica.client)).master_link_last_error))
  t.equal((await info(primary.client)).sync_full, '2')
  t.equal(await replica.client.text('KEYS', '*'), '*1\r\n$3\r\nold\r\n')
})
