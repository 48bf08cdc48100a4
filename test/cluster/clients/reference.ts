// A Redis cluster of the fixture's shape, and the requests to which both must reply with the same bytes.

import { startRedisServer } from '../../support/redis-server.js'
import { RespClient } from '../../support/resp-client.js'
import type { Teardown } from '../../support/temp-dir.js'
import { until } from '../harness.js'
import { reservePort } from '../../support/ports.js'

const FLAGS = `--cluster-enabled yes --cluster-announce-ip 127.0.0.1 --repl-diskless-sync-delay 0
  --repl-ping-replica-period 1 --cluster-node-timeout 120000 --cluster-ping-interval 100`.split(/\s+/)

/** Returns the ports: two primaries, then their replicas. */
export async function startReference(t: Teardown, binary: string): Promise<number[]> {
  const ports: number[] = []
  const clients: RespClient[] = []
  for (let i = 0; i < 4; i++) {
    const busPort = await reservePort()
    const { port, stop } = await startRedisServer([...FLAGS, '--cluster-port', String(busPort)], binary)
    t.teardown(stop)
    for (const other of clients) await other.text('CLUSTER', 'MEET', '127.0.0.1', port, busPort)
    ports.push(port)
    clients.push(await RespClient.connect(port))
  }
  for (const i of [0, 1]) {
    await clients[i].text('CLUSTER', 'ADDSLOTSRANGE', i * 8192, i * 8192 + 8191)
    const id = (await clients[i].text('CLUSTER', 'MYID')).split('\r\n')[1]
    await until('Redis replicates', async () => (await clients[i + 2].text('CLUSTER', 'REPLICATE', id)) === '+OK\r\n')
  }
  for (const client of clients) {
    await until('Redis has formed its cluster', async () => {
      const [info, slots] = await client.lines(['CLUSTER INFO', 'CLUSTER SLOTS'])
      return info.includes('cluster_state:ok') && ports.every(port => slots.includes(`:${port}\r`))
    })
  }
  return ports
}

const split = (text: string): string[] => text.trim().split(/\s*[;\n]\s*/)

export const ON_PRIMARY = split(String.raw`
  SET b 1; GET b; GET a; GET ""; MGET b c; MGET a d; MGET b a; MGET b {b}x; MSET b 1 {b}x a; DEL a {a}x; GET; RENAME b c
  CLUSTER KEYSLOT {}a; CLUSTER KEYSLOT a{}{b}; CLUSTER KEYSLOT {{a}}; CLUSTER KEYSLOT }a{; CLUSTER KEYSLOT "\xff\x00"
  XADD a * f v; XREAD STREAMS a 0; XREAD COUNT 1 STREAMS b c 0 0; XINFO STREAM a; XGROUP CREATE a g 0; BLPOP a 0
  XREADGROUP GROUP streams streams STREAMS a >; XREAD STREAMS b
  ZUNIONSTORE b 1 c; ZUNION 1 a; LMPOP 2 a b LEFT; OBJECT ENCODING a; MEMORY USAGE a; PFMERGE a; BITOP AND b c
  GEORADIUS c 0 0 1 m STORE a; SORT c STORE b; COPY b c; WATCH a; WATCH b c; ASKING; GET a; READONLY; GET a; READWRITE
  SELECT 0; SELECT 1; SELECT -1; SELECT x; SWAPDB 0 0; MOVE b 1; COPY b {b}y DB 0
  REPLICAOF NO ONE; SLAVEOF NO ONE; FAILOVER; CLUSTER FAILOVER; CLUSTER FAILOVER NOW
  RPUSH c 1; SORT c BY w*; SORT c BY {c}*; SORT c BY nosort GET #; SORT c GET {b}*; SORT_RO c GET *{c}; SORT c GET {c}*
  MULTI; INCR b; PING; GET {b}x; EXEC; MULTI; GET a; EXEC; MULTI; INCR b; LLEN c; EXEC; EXEC; GET b
  MULTI; MGET b c; EXEC; MULTI; SPUBLISH c m; GET b; EXEC; MULTI; EXEC; WATCH c; MULTI; GET b; EXEC
  EVAL "return 1" 1 a; EVAL "return 1" 2 b c; EVAL "return 1" 0 a; EVAL "return 1" 3 a; FCALL f 1 a
  EVAL "return redis.call('GET','a')" 0; EVAL "return redis.pcall('SET','a',1)" 1 b
  EVAL "return redis.call('LLEN','c')" 1 b; EVAL "return redis.call('MGET','b','c')" 0
  EVAL "#!lua\nreturn redis.call('LLEN','c')" 1 b; EVAL "#!lua\nreturn redis.call('GET','{b}x')" 1 b
  EVAL "#!lua\nredis.call('GET','b') return redis.call('LLEN','c')" 0; EVAL "#!lua flags=no-cluster\nreturn 1" 0
  EVAL "#!lua flags=allow-cross-slot-keys\nreturn redis.call('LLEN','c')" 1 b
  EVAL "return redis.call('SELECT',1)" 0; EVAL "return redis.call('SPUBLISH','a','m')" 0
  FUNCTION LOAD REPLACE "#!lua name=l\nredis.register_function('f',function(k,a) return redis.call('TYPE',a[1]) end)"
  FCALL f 1 b b; FCALL f 1 b c; FCALL f 0 c; FCALL f 0 a
  SPUBLISH a m; SPUBLISH b m; PUBLISH a m; SSUBSCRIBE a; SSUBSCRIBE b c; SUNSUBSCRIBE a; SUNSUBSCRIBE
  CLUSTER COUNTKEYSINSLOT 3300; CLUSTER COUNTKEYSINSLOT 16383; CLUSTER COUNTKEYSINSLOT 16384; CLUSTER COUNTKEYSINSLOT x
  CLUSTER GETKEYSINSLOT 7365 9; CLUSTER GETKEYSINSLOT 3300 0; CLUSTER GETKEYSINSLOT 1 -1; CLUSTER GETKEYSINSLOT -1 1
  CLUSTER REPLICAS x; CLUSTER COUNT-FAILURE-REPORTS x; CLUSTER MYID; CLUSTER MYSHARDID; CLUSTER NOSUCH; INFO cluster
  CLUSTER SLOTS; CONFIG SET cluster-preferred-endpoint-type hostname; GET a; CLUSTER SLOTS
  CONFIG SET cluster-preferred-endpoint-type unknown-endpoint; GET a; CLUSTER SLOTS
  CONFIG SET cluster-preferred-endpoint-type ip; DBSIZE; FLUSHALL; CLUSTER COUNTKEYSINSLOT 3300`)

export const ON_REPLICA = split(String.raw`
  GET {b}r; SET {b}r 1; FLUSHALL; SPUBLISH b m; SPUBLISH a m; PUBLISH a m; EVAL "return redis.call('GET','{b}r')" 0
  READONLY; GET {b}r; GET a; SET {b}r 1; XREADGROUP GROUP g c STREAMS b >; MULTI; GET {b}r; EXEC; MULTI; DEL b; EXEC
  EVAL "return redis.call('GET',KEYS[1])" 1 {b}r
  EVAL "#!lua\nreturn 1" 1 b; EVAL "#!lua flags=no-writes\nreturn 1" 1 b; EVAL_RO "return 1" 1 b
  READWRITE; GET {b}r; READONLY; RESET; GET {b}r`)
