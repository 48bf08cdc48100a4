// Mailboxes over keys that this version did not write: those of the last release, and foreign log entries.

import type { Redis } from 'ioredis'
import t from 'tap'
import {
  CursorRebased,
  CursorSigner,
  DAY_S,
  MailboxReader,
  Materializer,
  rebuildUser,
  redisMailbox,
  StreamDispatchLog,
  streamsMailbox,
  systemClock,
} from '../../src/mailbox/index.js'
import type { MaterializerOptions } from '../../src/mailbox/materializer.js'
import { onEachDeployment } from '../../../test/support/deployments.js'
import { loadKeys } from '../common/stored-keys.js'

/** The time of the fixture's events. */
const NOW_MS = Date.UTC(2026, 0, 10, 12)
const AHEAD_S = Math.round((NOW_MS - Date.now()) / 1000)
const clock = { ...systemClock, nowMs: () => NOW_MS }

function setUp(redis: Redis, create: typeof redisMailbox | typeof streamsMailbox, keyPrefix: string) {
  const mailbox = create(redis, {
    clock,
    retentionS: 7 * DAY_S,
    keyPrefix,
    durability: 'trusted',
    clockAheadS: () => AHEAD_S,
  })
  const log = new StreamDispatchLog(redis, keyPrefix)
  const reader = new MailboxReader(mailbox, new CursorSigner([Buffer.alloc(16)]))
  function append(id: string): Promise<number> {
    const recipients = [{ user: 'ann', events: [{ ordinal: 0, messageId: id, payload: Buffer.from(id) }] }]
    return log.append({ partition: 0 }, { dispatchId: id, committedAtMs: NOW_MS, recipients })
  }
  async function materialize(options: Partial<MaterializerOptions> = {}): Promise<Materializer> {
    const owner = new Materializer(mailbox, log, { shard: 0, owner: 'new', clock, ...options })
    await owner.open()
    while (await owner.step());
    return owner
  }
  async function pull(user: string, token?: string | null): Promise<string[]> {
    try {
      const { events } = await reader.pull(user, token ?? (await reader.begin(user, 0)), 100)
      return events.map(({ payload }) => String(payload))
    } catch (error) {
      if (error instanceof CursorRebased) return pull(user, error.newCursor)
      throw error
    }
  }
  return { mailbox, log, append, materialize, pull }
}

await onEachDeployment(t, 'mailboxes', async (t, deployment) => {
  const redis = await deployment.connect()
  await loadKeys(redis, 'client/test/mailbox/keys-0.1.0.jsonl')
  for (const [name, create] of Object.entries({ redisMailbox, streamsMailbox })) {
    await t.test(`keys and tokens that ${name} of version 0.1.0 wrote keep working`, async t => {
      const { append, materialize, pull } = setUp(redis, create, `${name}:`)
      t.same([await append('unread'), await append('new')], [4, 5])
      t.match((await materialize()).counts, { records: 3, duplicates: 1 })
      t.same(await pull('ann', await redis.get(`${name}:token`)), ['unread', 'logged', 'new'])
      t.same(await pull('bob'), ['unread'])
    })
  }

  await t.test('an undecodable log entry stops the owner there, unless onRefused skips it', async t => {
    const { mailbox, log, append, materialize, pull } = setUp(redis, streamsMailbox, 'foreign:')
    await append('a')
    await redis.xadd(log.streamKey(0), '2-0', 'note', 'hello')
    await append('b')
    await redis.xadd(log.streamKey(0), '4-0', 'd', 'id', 't', NOW_MS, 'b', 'cut')
    await redis.xadd(log.streamKey(0), '5-7', 'note', 'hello')
    await append('c')
    await t.rejects(materialize(), { name: 'CorruptEntry', logOffset: 2 })
    t.same(await pull('ann'), ['a'])
    const skipped: number[] = []
    const owner = await materialize({
      onRefused({ logOffset }) {
        skipped.push(logOffset)
        return 'skip'
      },
    })
    t.same(skipped, [2, 4, 5])
    t.same(await rebuildUser(mailbox, log, owner.ownership!, 'ann'), { groups: 2, events: 2 })
    t.same(await pull('ann'), ['a', 'b', 'c'])
  })

  await t.test('a batch or chunk that could hold nothing is refused', async t => {
    const { materialize } = setUp(redis, streamsMailbox, 'sizes:')
    for (const name of ['batch', 'chunk']) {
      for (const size of [NaN, 0, -1, null]) await t.rejects(materialize({ [name]: size }), { code: 'MALFORMED' })
    }
  })
})
