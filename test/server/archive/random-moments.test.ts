// A server runs a random workload and is killed now and then. Restoring any moment gives the state recorded then.

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { silentLog } from '../../../src/base/log.js'
import { digestOfAll } from '../../../src/commands/server/debug-digest.js'
import { Config } from '../../../src/config/config.js'
import { MillraceServer } from '../../../src/server/server.js'
import { SLOW } from '../../support/slow.js'
import { words } from '../replication/harness.js'
import { encodeCommand, RespClient } from '../../support/resp-client.js'
import { SEED, seeded, sized } from '../../support/seeded.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { onlyTimeline, restore, shows, visibleFiles } from './support.js'

const [LIVES, STEPS, RESTORES] = process.env.LONG ? [40, 150, 300] : sized([2, 30, 7], [4, 30, 14])
const KEYS = ['a', 'b', 'c', 'h', 'z', 's0', 's1', 's2', 'large']
const random = seeded()

type Command = (string | number | Buffer)[]

/** Errors among the replies are part of the workload. */
function commands(): Command[] {
  const [key, stream, other] = [random.pick(['a', 'b', 'c']), `s${random.below(3)}`, `s${random.below(3)}`]
  const value = random.bytes(random.pick([1, 20, 3000]))
  const often: Command[][] = [
    [['XADD', stream, '*', 'f', value]],
    [['XADD', stream, 'MAXLEN', '~', 20, '*', 'f', value]],
    [['XGROUP', 'CREATE', stream, 'g', '0', 'MKSTREAM']],
    [['XREADGROUP', 'GROUP', 'g', random.pick(['x', 'y']), 'COUNT', 2, 'STREAMS', stream, '>']],
    [['XAUTOCLAIM', stream, 'g', 'z', 0, '0', 'COUNT', 1]],
    [['XSCHEDULE', stream, 'IN', random.pick([5, 100, 1000, 3_600_000]), 'f', value]],
    [['SET', key, value]],
    [['SET', key, value, 'PX', random.pick([5, 100, 1000, 3_600_000])]],
    [['HSET', 'h', random.below(9), value]],
    [['HPEXPIRE', 'h', random.pick([50, 3_600_000]), 'FIELDS', 1, random.below(9)]],
    [['MULTI'], ['ZINCRBY', 'z', 1, random.below(9)], ['APPEND', key, 'x'], ['EXEC']],
    [['EVAL', "redis.call('XADD', KEYS[1], '*', 'n', redis.call('ZCARD', KEYS[2]))", 2, stream, 'z']],
    [
      ['SELECT', 3],
      ['RPUSH', 'list', value],
      ['SELECT', 0],
    ],
  ]
  const seldom: Command[][] = [
    [['DEL', random.pick(KEYS)]],
    [['XTRIM', stream, 'MAXLEN', random.below(4)]],
    [['RENAME', stream, other]],
    [['PEXPIRE', stream, random.pick([200, 3_600_000])]],
    [['SET', 'large', Buffer.alloc(1_200_000, random.below(256))]],
    [['CONFIG', 'SET', 'stream-node-max-entries', random.between(2, 9)]],
    [[random.pick(['SAVE', 'BGSAVE'])]],
    [[random.pick(['SAVE', 'FLUSHDB', 'FLUSHALL'])]],
  ]
  return random.pick(random.chance(0.1) ? seldom : often)
}

async function run(client: RespClient, batch: readonly Command[]): Promise<string> {
  client.send(Buffer.concat(batch.map(encodeCommand)))
  return words((await Promise.all(batch.map(() => client.reply()))).at(-1)!)
}

/** Expiry and timers go on by themselves, so a state counts only if it is seen again a few milliseconds later. */
async function record(client: RespClient): Promise<{ ms: number; state: string }> {
  const look = async () => {
    const batch = [['MULTI'], ...KEYS.map(key => ['PEXPIRETIME', key]), ['DEBUG', 'DIGEST'], ['EXEC']]
    return run(client, batch)
  }
  for (;;) {
    const state = await look()
    await sleep(2)
    const ms = Date.now()
    await sleep(2)
    if ((await look()) === state) return { ms, state }
  }
}

async function stateOf(dir: string, ms: number): Promise<string> {
  const options = { config: new Config({ dir }), log: silentLog(), clock: new FakeClock(ms) }
  const { server } = await MillraceServer.openOffline(options)
  const expiries = new Map(
    Array.from(server.keyspace.database(0).scanner.keys(), key => [key.name, key.expireAtMs || -1]),
  )
  const state = [...KEYS.map(key => expiries.get(key) ?? -2), digestOfAll(server.keyspace)].join(' ')
  await server.close({ save: false, now: true })
  return state
}

t.test(`any moment can be restored (SEED=${SEED})`, { ...SLOW, timeout: 3_600_000 }, async t => {
  const [dir, archive] = [tempDir(t), join(tempDir(t), 'archive')]
  const args = ['--archive-dir', archive, '--archive-interval', '1', '--archive-base-interval', '1']
  const recorded: { ms: number; state: string }[] = []
  const seen = new Map<string, string>()
  for (let life = 1; life <= LIVES; life++) {
    const server = await startServer({ dir, args: [...args, '--enable-debug-command', 'yes'] })
    t.teardown(() => server.kill9())
    const client = await RespClient.connect(server.port)
    for (let step = random.between(STEPS / 2, STEPS); step > 0; step--) {
      await run(client, Array.from({ length: random.between(1, 12) }, commands).flat())
      recorded.push(await record(client))
      if (random.chance(0.2)) await sleep(random.below(200))
    }
    if (life === LIVES - 1) await shows(client, 'archive_status', 'ok')
    if (life < LIVES) client.send(Buffer.concat(Array.from({ length: 50 }, commands).flat().map(encodeCommand)))
    await (life < LIVES && random.chance(0.85) ? server.kill9() : server.stop())
    client.close()
    for (const [path, digest] of visibleFiles(archive)) if (!seen.has(path)) seen.set(path, digest)
  }
  const changed = [...visibleFiles(archive)].filter(([path, digest]) => seen.get(path) !== digest)
  t.same(changed, [], 'no file changed after it had appeared')
  t.ok(onlyTimeline(archive).bases.length > 1, 'the kills broke nothing, and later bases were taken')
  t.ok(new Set(recorded.map(({ state }) => state)).size > recorded.length / 2, 'the states differ')
  const chosen = [recorded[0], recorded.at(-1)!, ...Array.from({ length: RESTORES }, () => random.pick(recorded))]
  for (const { ms, state } of chosen) {
    const restored = await restore(t, archive, '--until', random.chance(0.5) ? ms : new Date(ms).toISOString())
    t.equal(await stateOf(restored.dir, ms), state, restored.out)
    rmSync(restored.dir, { recursive: true })
  }
})
