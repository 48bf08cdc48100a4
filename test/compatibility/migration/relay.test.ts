// Millrace between a Redis or Valkey primary and replicas of other versions, and the memory bounds of such links.

import t from 'tap'
import { BufferedTransaction } from '../../../src/replication/buffered-transaction.js'
import { requestOf } from '../../../src/resp/request.js'
import { info, startNode, until } from '../../server/replication/harness.js'
import { seeded } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { differences, NOT_PROPAGATED, randomCommands, REDIS7, REDIS8, startRedis, VALKEY } from './peers.js'

/** A server rejects those that it lacks. */
const NEWER_COMMANDS = `
  HSETEX h FNX EX 9999 FIELDS 4 a 1 b 2 c 3 d 4; HSETEX h FIELDS 1 e 5 EX 9999; HSETEX h FIELDS 1 d 5
  HGETDEL h FIELDS 1 a; HINCRBYFLOAT h b 1.5; HEXPIRE h 99999 FIELDS 2 c none GT
  MSETEX 3 m a n b o c NX EX 9999; MSETEX 1 m z KEEPTTL; SET n c IFEQ b; DELEX o
  XADD s 1 f v; XADD s 2 f v; XADD s 3 f v; XADD s 4 f v; XADD s 5 f v; XGROUP CREATE s g 0
  XREADGROUP GROUP g c COUNT 4 STREAMS s >; XACK s g 1 3; XTRIM s MAXLEN 0 ACKED; XACK s g 4
  XADD s MINID 9 ACKED 6 f v`
  .trim()
  .split(/\s*[;\n]\s*/)

for (const [source, target] of [
  [REDIS8, VALKEY],
  [VALKEY, REDIS7],
]) {
  t.test(`${source.name} is relayed to ${target.name}`, { ...SLOW, skip: source.skip || target.skip }, async t => {
    const follow = (port: number): string[] => ['--replicaof', '127.0.0.1', String(port)]
    const primary = await startRedis(t, source, ['--repl-diskless-sync-delay', '0'])
    const relay = await startNode(t, { replAllowLoss: true })
    await relay.say(`REPLICAOF 127.0.0.1 ${primary.port}`)
    const replica = await startRedis(t, target, follow(relay.port))
    const compare = async (mark: string): Promise<void> => {
      await primary.client.text('SET', mark, 1)
      await until(mark, async () => (await replica.client.text('EXISTS', mark)) === ':1\r\n')
      t.same(await differences(primary, replica, '--retries', '25', '--allow-loss'), [], mark)
    }
    await compare('the full sync')
    await primary.client.lines(NEWER_COMMANDS)
    const lacksFieldExpiry = target.target !== 'valkey-9'
    if (lacksFieldExpiry) await primary.client.lines(['HPERSIST h FIELDS 3 b c e'])
    await compare('newer commands')
    const unsupported = lacksFieldExpiry ? /XNACK|\bH(P?EXPIRE|[GS]ETEX)/ : /XNACK/
    await randomCommands(primary, seeded(), [...NOT_PROPAGATED, unsupported])
    await compare('random commands')
    t.equal((await info(relay.client)).sync_full, '1')
  })
}

t.test(
  'a field that was persisted in time stays on a Redis replica that is behind',
  { ...SLOW, skip: REDIS8.skip },
  async t => {
    const primary = await startNode(t)
    const replica = await startRedis(t, REDIS8, ['--replicaof', '127.0.0.1', String(primary.port)])
    await until('it follows', async () => (await info(replica.client)).master_link_status === 'up')
    // The clock stands still in a script, so the field cannot expire here. The replica gets it all too late.
    const script = `redis.call('HSET', 'h', 'a', 1, 'b', 2) redis.call('HPEXPIRE', 'h', 1, 'FIELDS', 1, 'a')
    redis.call('HPERSIST', 'h', 'FIELDS', 2, 'a', 'none') for i = 1, 20000 do redis.call('INCR', 'n') end`
    await primary.client.text('EVAL', script, 0)
    await until('it has caught up', async () => (await replica.client.text('EXISTS', 'n')) === ':1\r\n')
    t.same(await replica.client.lines(['HGET h a', 'HTTL h FIELDS 1 a']), ['$1\r\n1\r\n', '*1\r\n:-1\r\n'])
  },
)

t.test('a buffered transaction keeps its commands in order, up to its limit', SLOW, async t => {
  const transaction = new BufferedTransaction(1 << 20)
  const values = Array.from({ length: 300 }, (_, i) => String(i).repeat(i % 50 === 1 ? 5000 : i))
  for (const value of values) transaction.add(requestOf(['SET', 'k', value]))
  t.throws(() => transaction.add(requestOf(['SET', 'k', Buffer.alloc(1 << 20)])), /memory-budget/)
  t.same(
    Array.from(transaction.drain(), request => request.text(2)),
    values,
  )
})

t.test('the empty filter of redis-cli --replica is accepted', SLOW, async t => {
  const node = await startNode(t)
  t.match(await node.say('REPLCONF rdb-filter-only ""', 'REPLCONF rdb-filter-only keys'), /^OK -ERR Unsupported/)
})
