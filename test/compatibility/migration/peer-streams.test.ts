// Unusual traffic between Millrace and a real primary or replica.

import t from 'tap'
import { exportRdb } from '../../../src/rdb/rdb-export.js'
import { dialectOf } from '../../../src/replication/redis-dialect.js'
import { toRedis } from '../../../src/replication/to-redis.js'
import { requestOf } from '../../../src/resp/request.js'
import { placesIn } from '../../../src/storage/data-directory.js'
import { Environment } from '../../../src/storage/lmdb/environment.js'
import { info, startNode, until, words } from '../../server/replication/harness.js'
import { startInProcess } from '../../support/in-process.js'
import { RespClient } from '../../support/resp-client.js'
import { SLOW } from '../../support/slow.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import type { Teardown } from '../../support/temp-dir.js'
import { differences, payloadOf, PRODUCTS, REDIS7, REDIS8, startRedis } from './peers.js'

const EAGER = ['--repl-diskless-sync-delay', '0']
const RENAMES = '--rename-command LPUSH push --rename-command DEL drop'.split(' ')

interface Server {
  readonly port: number
  readonly client: RespClient
}

async function follow({ client }: Server, primary: Server): Promise<void> {
  await client.text('REPLICAOF', '127.0.0.1', primary.port)
  await until('the link is up', async () => (await info(client)).master_link_status === 'up')
}

async function settle(primary: Server, replica: Server): Promise<void> {
  const mark = words(await primary.client.text('INCR', 'mark'))
  await until('it has caught up', async () => words(await replica.client.text('GET', 'mark')) === mark)
}

async function startProcess(t: Teardown, args: string[]): Promise<Server> {
  const { port, kill9 } = await startServer({ dir: tempDir(t), args: ['--runtime-tuning', 'no', ...args] })
  t.teardown(kill9)
  return { port, client: await RespClient.connect(port) }
}

t.test('a replica with the same rename-command needs no further full sync', { ...SLOW, skip: REDIS7.skip }, async t => {
  const [primary, replica] = await Promise.all([
    startRedis(t, REDIS7, [...EAGER, ...RENAMES]),
    startProcess(t, RENAMES),
  ])
  await follow(replica, primary)
  // For the expired key, Redis sends DEL under its original name.
  await primary.client.lines(['push list a', 'MSET a 1 b 1', 'drop a', 'PEXPIRE b -1'])
  await settle(primary, replica)
  t.same([await differences(primary, replica), (await info(primary.client)).sync_full], [[], '1'])
})

t.test('a command that fails again after a full sync halts the link', { ...SLOW, skip: REDIS7.skip }, async t => {
  const [primary, replica] = await Promise.all([startRedis(t, REDIS7, [...EAGER, ...RENAMES]), startNode(t)])
  await follow(replica, primary)
  await primary.client.text('push', 'jobs', 'a')
  await settle(primary, replica)
  await primary.client.text('push', 'jobs', 'b')
  const error = async (): Promise<string> => (await info(replica.client)).master_link_last_error ?? ''
  await until('it has halted', async () => (await error()).includes('halted'))
  t.match(await error(), /cannot apply "push" "jobs" in database 0: unknown command.*until REPLICAOF is sent again/)
  t.same(
    [words(await replica.client.text('LRANGE', 'jobs', 0, -1)), (await info(primary.client)).sync_full],
    ['a', '2'],
  )
  await follow(replica, primary)
  t.same(await differences(primary, replica), [])
})

for (const product of PRODUCTS) {
  t.test(`${product.name} is sent forms that it accepts`, { ...SLOW, skip: product.skip }, async t => {
    const [primary, replica] = await Promise.all([startNode(t), startRedis(t, product)])
    const say = async (...lines: string[]): Promise<string> => words((await primary.client.lines(lines)).join(''))
    const library = (name: string): string =>
      `#!lua name=${name}\nserver.register_function('${name}', function() return server.call('PING') end)`
    await primary.client.text('FUNCTION', 'LOAD', library('early'))
    await say(`XADD boundary 1 a ${'x'.repeat(16_378)}`, 'RPUSH list a')
    await follow(replica, primary)
    await primary.client.text('FUNCTION', 'LOAD', library('late'))
    const unsummed = payloadOf(await primary.client.command('DUMP', 'list'))
    unsummed.fill(0, unsummed.length - 8)
    t.equal(await primary.client.text('RESTORE', 'copy', 0, unsummed), '+OK\r\n')
    t.equal(await say('XADD s 1 a 1', 'XADD s 9 a 1', 'XDEL s 9', 'XSETID s 9 MAXDELETEDID 4'), '1-0 9-0 1 OK')
    t.equal(await say('XSETID s 5 MAXDELETEDID 3'), 'OK')
    await say('XADD s 6 a 1', 'CONFIG SET repl-allow-loss yes', 'XADD once IDMP p i * a 1')
    await settle(primary, replica)
    t.same(await differences(primary, replica, '--allow-loss'), [])
    t.equal((await info(primary.client)).sync_full, '1')
  })
}

t.test('a RESTORE reaches each replica in its own form', { ...SLOW, skip: REDIS7.skip || REDIS8.skip }, async t => {
  const [primary, origin, recent, old] = await Promise.all([
    startNode(t),
    startRedis(t, REDIS7),
    startRedis(t, REDIS8),
    startRedis(t, REDIS7),
  ])
  const long = 'x'.repeat(16_378)
  await origin.client.lines(['CONFIG SET hash-max-listpack-value 20000', `HSET h a ${long}`, `XADD s 1 a ${long}`])
  const restore = async (prefix: string): Promise<void> => {
    for (const key of ['h', 's']) {
      await primary.client.text('RESTORE', prefix + key, 0, payloadOf(await origin.client.command('DUMP', key)))
    }
  }
  await primary.client.text('CONFIG', 'SET', 'repl-redis-version', '8.8')
  await follow(recent, primary)
  await restore('alone:')
  await settle(primary, recent)
  t.same([await differences(primary, recent), (await info(primary.client)).sync_full], [[], '1'])
  await primary.client.text('CONFIG', 'SET', 'repl-redis-version', 'auto')
  await follow(old, primary)
  await restore('mixed:')
  for (const replica of [recent, old]) {
    await settle(primary, replica)
    t.same(await differences(primary, replica), [])
  }
})

t.test('a Redis 8 that does not state its version gets no command of 8.6', SLOW, async t => {
  const { server, connect } = await startInProcess(t, tempDir(t))
  await (await connect()).text('XADD', 's', 'IDMP', 'p', 'i', '*', 'a', '1')
  const effect = requestOf('XADD s IDMP p i 1-0 a 1'.split(' '))
  const sent = (configured: 'auto' | '8.8'): string[] => {
    const dialect = dialectOf({ capabilities: new Set(['psync2', 'rdb-channel-repl']) }, configured)
    return toRedis(effect, server.keyspace.database(0), 0, dialect).map(words)
  }
  t.same(sent('auto'), ['XADD s 1-0 a 1'])
  t.same(sent('8.8'), ['XADD s 1-0 a 1', 'XIDMPRECORD s p i 1-0'])
})

for (const [reader, capabilities] of Object.entries({ 'Redis 8': ['psync2', 'rdb-channel-repl'], 'a tool': ['eof'] })) {
  t.test(`the snapshot for ${reader} has the version of 8.8 only if an older one would misread it`, SLOW, async t => {
    const node = await startNode(t)
    const dialect = dialectOf({ capabilities: new Set(capabilities) }, 'auto')
    const versionAfter = async (...commands: string[]): Promise<number> => {
      await node.say(...commands, 'SAVE')
      const store = new Environment(placesIn(node.dir).store, 'read')
      const { version } = exportRdb(store, { dialect, write: () => undefined, onLoss: () => undefined })
      await store.close()
      return version
    }
    const long = 'x'.repeat(16_378)
    t.equal(
      await versionAfter(
        'HSETEX h EX 9999 FIELDS 1 a 1',
        `RPUSH l ${long}`,
        `XADD s ${reader === 'a tool' ? '' : 'IDMP p i'} * a y${long}`,
      ),
      12,
    )
    t.equal(await versionAfter('SELECT 1', `XADD s * a ${long}`), 14)
  })
}

t.test("scripts find the API under Valkey's name too", SLOW, async t => {
  const { client } = await startNode(t)
  const run = async (script: string): Promise<string> => words(await client.text('EVAL', script, 0))
  t.equal(await run("return {server.call('ECHO', 'a'), server.SERVER_NAME, type(redis.SERVER_NAME)}"), 'a millrace nil')
  t.match(await run('server.call = nil'), /readonly table/)
})
