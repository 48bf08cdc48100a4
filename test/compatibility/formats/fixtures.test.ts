// What each format version stored opens with all its data. The archives are written by generate.ts.
// FORMAT_VERSION=n tests one version.

import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { Redis } from 'ioredis'
import t from 'tap'
import type { Test } from 'tap'
import { systemClock } from 'millrace-shared/clock'
import { restoreTool } from '../../../src/cli/admin/backup.js'
import { checkTool } from '../../../src/cli/admin/check.js'
import { loadStreamTool } from '../../../src/cli/admin/stream-load.js'
import { DATA_FORMAT_VERSION } from '../../../src/storage/data-directory.js'
import { Environment } from '../../../src/storage/lmdb/environment.js'
import { Table } from '../../../src/storage/row.js'
import { TimerFixture } from '../../server/delivery/timer-fixture.js'
import { PrefixFixture } from '../../server/prefix/prefix-fixture.js'
import { startInProcess } from '../../support/in-process.js'
import { sized } from '../../support/seeded.js'
import '../../support/slow-setup.js'
import { tempDir } from '../../support/temp-dir.js'
import { unpack } from './archive.js'
import { ARRIVAL_AGE_MS } from './arrival-workload.js'
import { TOTAL_ENTRIES } from './total-workload.js'
import { chunkValuesOf } from './chunk-workload.js'
import { compressedAdds } from './compression-workload.js'
import { addIdempotent, setDate } from './copy-workload.js'
import { addOnce, deadJobsOf } from './dead-job-workload.js'
import { DELAY_MS, DELAYED_JOBS, delaysOf } from './delay-workload.js'
import { deltaValuesOf } from './delta-workload.js'
import { FAIR_PAUSE_MS, FAIR_REST, restOf, scheduleOnce } from './fair-workload.js'
import { jobsOf } from './job-workload.js'
import { policiesOf, POLICY_DELAY_MS, POLICY_KEYS } from './policy-workload.js'
import { PREFIX_DELAY_MS, PREFIX_READY_STREAMS, PREFIXES } from './prefix-workload.js'
import { NAMED_DELAY_MS, NAMED_KEYS, namedSchedulesOf } from './named-workload.js'
import { OWN_DELAY_MS, OWN_KEYS, ownPoliciesOf } from './own-workload.js'
import { ATTEMPT_WAIT_MS } from './attempt-workload.js'
import { GROUP_TTL_MS } from './group-workload.js'
import { addsOfWindow, WINDOW_IDS } from './replay-workload.js'
import { TENANT_PAUSE_MS } from './tenant-workload.js'
import { run, stateOf, streamOf } from './workload.js'

const QUIET = { out: () => undefined, err: () => undefined }
const FORMAT = `millrace data folder, version ${DATA_FORMAT_VERSION}\n`

const { FORMAT_VERSION } = process.env
const [FIRST, LAST] = [Number(FORMAT_VERSION ?? 1), Number(FORMAT_VERSION ?? DATA_FORMAT_VERSION)]
/**
 * These have every version of the journal and of the stream file. Of the others, a short run opens the directory
 * 'journal', which has the data of 'store' and 'backup', and the directories of the features.
 */
const MILESTONES = [1, 2, 3, LAST]

for (let version = FIRST; version <= LAST; version++) {
  const isThorough = sized(MILESTONES.includes(version), true)
  const root = tempDir(t)
  unpack(`version-${version}.tar.br`, root)
  const expected = JSON.parse(readFileSync(join(root, 'expected.json'), 'utf8'))
  // Idempotent IDs expire, so the server runs at the fixture's time.
  const clock = Object.assign(Object.create(systemClock), { nowMs: () => expected.nowMs })

  // A stream without limits of its own reports the server's default, as the writing release has answered it.
  const defaults = version < 18 ? { streamIdmpMaxsize: 100 } : {}

  const copyOf = (t: Test, name: string): string => {
    const dir = tempDir(t)
    cpSync(join(root, name), dir, { recursive: true })
    return dir
  }

  /** Runs a server and stops it without a checkpoint. */
  const session = async (t: Test, dir: string, work: (client: Redis, replayed: number) => Promise<unknown>) => {
    const values = { databases: 300, checkpointReplayRecords: 0 }
    const { server, port } = await startInProcess(t, dir, values, undefined, { clock })
    const client = new Redis(port, '127.0.0.1', { protocol: 2 })
    await work(client, server.dataset.replayedRecords).finally(() => client.disconnect())
    await server.close({ save: false })
  }

  const differences = async (client: Redis, name: string): Promise<string[]> => {
    const state = await stateOf(client)
    return Object.keys({ ...state, ...expected[name] }).filter(
      key => !isDeepStrictEqual(state[key], expected[name][key]),
    )
  }

  for (const name of isThorough ? ['store', 'journal', 'backup', 'limits'] : ['journal']) {
    t.test(`version ${version}: ${name} opens at every stage of the upgrade`, async t => {
      const dir = name === 'backup' ? join(tempDir(t), 'restored') : copyOf(t, name)
      if (name === 'backup') t.equal(await restoreTool([join(root, name), dir], QUIET), 0)
      t.equal(await checkTool([dir], QUIET), 0)
      await session(t, dir, async (client, replayed) => {
        t.equal(replayed > 0, name !== 'store')
        t.same(await differences(client, name), [])
        await run(client, 'SELECT 299', 'SET new 1')
      })
      t.equal(readFileSync(join(dir, 'FORMAT'), 'latin1'), FORMAT, 'which earlier releases refuse')
      for (const stage of name === 'journal' ? ['old and new segments', 'a new checkpoint'] : []) {
        await session(t, dir, async client => {
          t.same(await differences(client, name), [], stage)
          t.equal(await run(client, 'SELECT 299', 'SAVE', 'GET new'), '1')
        })
      }
      t.equal(await checkTool([dir], QUIET), 0)
    })
  }

  if (isThorough) {
    t.test(`version ${version}: after a crash just behind the FORMAT upgrade, duplicates are still known`, async t => {
      const dir = copyOf(t, 'journal')
      writeFileSync(join(dir, 'FORMAT'), FORMAT)
      await session(t, dir, async client => {
        const again = ['IDMP producer id1', 'IDMP producer id2', 'IDMPAUTO other'].map(
          as => `XADD idempotent ${as} * n 1`,
        )
        t.equal(await run(client, ...again, 'XLEN idempotent'), 4)
      })
    })

    t.test(`version ${version}: the stream file loads`, t =>
      session(t, tempDir(t), async client => {
        t.equal(await loadStreamTool([join(root, 'stream-file'), '--port', String(client.options.port)], QUIET), 0)
        t.same(await streamOf(client, 'stream'), expected.stream)
        if (version > 1) t.match(String(await run(client, 'XINFO GROUPS stream')), 'entries-read,1056')
      }),
    )

    t.test(`version ${version}: a write to database 256 does not prevent startup`, async t => {
      const dir = copyOf(t, 'databases')
      await session(t, dir, async client => {
        t.equal(await client.get('other'), '1')
        if (version === 1) t.match(readFileSync(join(dir, 'set-aside-0.resp'), 'latin1'), 'RPUSH')
        else t.same(await run(client, 'SELECT 256', 'LRANGE k 0 -1'), ['a'])
      })
    })
  }

  if (version >= 5) {
    t.test(`version ${version}: pages open with their deltas`, async t => {
      const dir = copyOf(t, 'deltas')
      const store = new Environment(join(dir, 'store'), 'read')
      const leafDeltas = [...store.keys(Table.Pages)].filter(key => key.length > 10).length
      // From version 13 on an append to a stream makes no delta, and from version 16 on a trim makes none either.
      t.ok((version >= 7 ? store.countOf(Table.Deltas) : leafDeltas) >= (version >= 16 ? 3 : version >= 13 ? 4 : 6))
      const entryPages = [...store.keys(Table.Pages)]
        .map(key => store.read(Table.Pages, key)!)
        .filter(row => row[2] === 1)
      const storedEntries = entryPages.reduce((sum, row) => sum + row.readUInt32BE(4), 0)
      if (version >= 16) t.equal(storedEntries, 401, 'the first page still has its trimmed entries')
      await store.close()
      t.equal(await checkTool([dir], QUIET), 0)
      await session(t, dir, async client => t.same(await deltaValuesOf(client), expected.deltas))
      await session(t, dir, async client => t.same(await deltaValuesOf(client), expected.deltas))
      t.equal(await checkTool([dir], QUIET), 0, 'the pages that the journal changed are converted')
    })
  }

  if (version >= 15) {
    t.test(
      `version ${version}: dead jobs find their letters in a former stream, and wait for missing ones`,
      async t => {
        const dir = copyOf(t, 'moved-letters')
        t.equal(await checkTool([dir], QUIET), 0)
        await session(t, dir, async client => {
          for (const key of ['stored', 'journaled']) {
            const stacks = async () =>
              String(await run(client, `XJOBSCAN ${key} 0 STATE dead DETAILS`)).match(/stack-of-./g)
            t.same(await stacks(), ['stack-of-a'])
            await run(client, `RENAME ${key}:away ${key}:b`)
            t.same(await stacks(), ['stack-of-b', 'stack-of-a'])
          }
        })
      },
    )
  }

  if (version >= 14) {
    t.test(`version ${version}: dead jobs keep their failures and labels, and a token its reply`, async t => {
      const dir = copyOf(t, 'dead-jobs')
      t.equal(String(expected.deadJobs).match(/boom,at-line-1/g)?.length, version < 17 ? 4 : 2)
      t.equal(String(expected.deadJobs).match(/before-rename/g)?.length, 2)
      t.equal(await checkTool([dir], QUIET), 0)
      await session(t, dir, async client => {
        for (const key of ['stored', 'journaled']) t.same(await run(client, addOnce(key)), [1])
        t.same(await deadJobsOf(client), expected.deadJobs)
        const former = ['XCFGSET stored GROUP g DEADLETTER other', 'XJOBRETRY stored IDS 1 a']
        t.equal(await run(client, ...former), 1, 'a letter stays in reach when DEADLETTER changes')
        for (const key of ['stored', 'journaled']) t.equal(await run(client, `XJOBADD ${key}:new 0 job a`), 1)
      })
    })

    t.test(`version ${version}: delayed jobs keep their data, and a schedule its last run`, async t => {
      const f = new TimerFixture(t, defaults, {})
      f.dir = copyOf(t, 'delays')
      f.clock.step(expected.nowMs - f.clock.nowMs())
      t.equal(await checkTool([f.dir], QUIET), 0)
      await f.open()
      t.same(await delaysOf(f.client), expected.delays)
      f.pass(DELAY_MS)
      for (const key of ['stored', 'journaled']) t.equal(await f.run(`XLEN ${key}`), DELAYED_JOBS + 1)
    })
  }

  if (version >= 13) {
    t.test(`version ${version}: job records open from the store, the journal and a backup`, async t => {
      const restored = join(tempDir(t), 'restored')
      t.equal(await restoreTool([join(root, 'jobs-backup'), restored], QUIET), 0)
      t.match(String(expected.jobs), /^(state,done,.*state,running,.*state,waiting,.*state,scheduled,.*){2}$/)
      for (const dir of [copyOf(t, 'jobs'), restored]) {
        t.equal(await checkTool([dir], QUIET), 0)
        await session(t, dir, async client => {
          t.same(await jobsOf(client), expected.jobs)
          for (const key of ['stored', 'journaled']) {
            t.equal(await run(client, `XJOBADD ${key} 0 job a`), 0)
            t.match(
              String(await run(client, `XJOBCOUNTS ${key}`)),
              /^scheduled,1,waiting,1,running,1,done,1,dead,0,cancelled,0,/,
            )
          }
        })
      }
    })

    t.test(`version ${version}: chunks open in packed and in paged streams`, async t => {
      const dir = copyOf(t, 'chunks')
      const store = new Environment(join(dir, 'store'), 'read')
      const codes = [...store.keys(Table.Records)].map(key => store.read(Table.Records, key)![0])
      await store.close()
      t.equal(codes.includes(0), version >= 16, 'blocks with LZ4')
      t.equal(await checkTool([dir], QUIET), 0)
      await session(t, dir, async client => t.same(await chunkValuesOf(client), expected.chunks))
      await session(t, dir, client => client.save())
      await session(t, dir, async client => t.same(await chunkValuesOf(client), expected.chunks))
      t.equal(await checkTool([dir], QUIET), 0)
    })
  }

  if (version >= 6) {
    t.test(`version ${version}: indexed groups open from the store, the journal and a stream file`, async t => {
      const f = new TimerFixture(t, defaults, {})
      f.dir = copyOf(t, 'fair')
      f.clock.step(expected.nowMs - f.clock.nowMs())
      await f.open()
      await loadStreamTool([join(root, 'fair-file'), '--port', String(f.server.tcpPort), '--key', 'loaded'], QUIET)
      f.pass(FAIR_PAUSE_MS)
      for (const key of [...POLICY_KEYS, 'loaded']) {
        t.same(restOf(await f.run(`XREADGROUP GROUP g c STREAMS ${key} >`)), FAIR_REST, key)
        t.equal(await f.run(scheduleOnce(key)), expected[`token of ${key}`] ?? expected['token of stored'])
      }
    })
  }

  if (version >= 9) {
    t.test(`version ${version}: packed streams keep their own policies and their timers`, async t => {
      const f = new TimerFixture(t, defaults, {})
      f.dir = copyOf(t, 'own')
      f.clock.step(expected.nowMs - f.clock.nowMs())
      t.equal(await checkTool([f.dir], QUIET), 0)
      await f.open()
      t.hasStrict(await ownPoliciesOf(f.client), expected.own, 'later fields come at the end')
      t.ok(OWN_KEYS.every(key => f.server.keyspace.databases[0].info(key)!.isPacked))
      f.pass(OWN_DELAY_MS)
      const count = OWN_KEYS.length
      t.same(
        [await f.info('streams'), await f.info('timed_out'), await f.info('scheduled_added')],
        [count, count, count],
      )
    })
  }

  if (version >= 12) {
    t.test(`version ${version}: timeouts, cancellations and the lengths of waits are kept`, async t => {
      const f = new TimerFixture(t, defaults, {})
      f.dir = copyOf(t, 'attempts')
      // A wait without its length would last a year with this clock.
      f.clock.step(expected.nowMs - 365 * 24 * 3_600_000 - f.clock.nowMs())
      t.equal(await checkTool([f.dir], QUIET), 0)
      await f.open()
      f.pass(0)
      const read = async (key: string) => {
        const reply = await f.run(`XREADGROUP GROUP g c WITHDELIVERY STREAMS ${key} >`)
        return (reply as [string, unknown[][]][])[0][1].map(entry => entry.slice(1).join())
      }
      for (const key of ['stored', 'journaled']) {
        t.match(String(await f.run(`XRANGE ${key}:dead - +`)), /dead\.error,refused,n,2$/)
        t.same(await f.run(`XEXTEND ${key} g c IDS 1 3-0 DELIVERY 1`), [-1])
        t.same(await read(key), ['n,1,2,2', 'n,6,1,0'])
      }
      f.pass(ATTEMPT_WAIT_MS + 1000)
      for (const key of ['stored', 'journaled']) t.same(await read(key), ['n,4,2,0', 'n,7,1,0'])
    })
  }

  if (version >= 11) {
    t.test(`version ${version}: tenants keep their limits, their pause and their purge`, async t => {
      const f = new TimerFixture(t, defaults, {})
      f.dir = copyOf(t, 'tenants')
      f.clock.step(expected.nowMs - f.clock.nowMs())
      t.equal(await checkTool([f.dir], QUIET), 0)
      await f.open()
      for (const key of ['stored', 'journaled']) {
        const tenant = String(await f.run(`XTENANT GET ${key} g a`))
        t.match(
          tenant,
          /^backlog,2,in-flight,1,.*limited-by,pause,.*rate,7,rate-ms,1000,maxpending,3,maxbacklog,9,weight,2$/,
        )
        await t.rejects(f.run(`XADD ${key} * k c`), /^BACKLOG/)
        t.same(String(await f.run(`XREADGROUP GROUP g c STREAMS ${key} >`)).match(/k,\w/g), ['k,c', 'k,c'])
        t.match(await f.config(key), { idlettl: TENANT_PAUSE_MS })
      }
    })

    t.test(`version ${version}: named schedules open from the store, the journal and a stream file`, async t => {
      const f = new TimerFixture(t, defaults, {})
      f.dir = copyOf(t, 'named')
      f.clock.step(expected.nowMs - f.clock.nowMs())
      t.equal(await checkTool([f.dir], QUIET), 0)
      await f.open()
      t.same(await namedSchedulesOf(f.client), expected.named)
      await loadStreamTool([join(root, 'named-file'), '--port', String(f.server.tcpPort), '--key', 'loaded'], QUIET)
      f.pass(NAMED_DELAY_MS)
      for (const key of [...NAMED_KEYS, 'loaded']) {
        t.same((await f.contents(key)).split(' ').sort(), ['cron', 'every', 'every', 'once'], key)
      }
    })
  }

  if (version >= 19) {
    t.test(`version ${version}: orders, HOLD NO and the marks of GROUPTTL open`, async t => {
      const f = new TimerFixture(t, defaults, {})
      f.dir = copyOf(t, 'groups')
      f.clock.step(expected.nowMs - f.clock.nowMs())
      await f.open()
      for (const key of ['stored', 'journaled']) {
        t.same(await f.run(`XREADPREFIX ${key}: g c`), [[`${key}:a`, [['2-0', ['n', '2']]]]])
        await t.rejects(f.run(`XPENDING ${key}:a gone`), /NOGROUP/)
        t.has(await f.config(`${key} GROUP g`), { hold: 'no', missed: 1 })
      }
      f.pass(GROUP_TTL_MS)
      t.same([await f.run('XINFO GROUPS stored'), await f.run('XINFO GROUPS journaled')], [[], []])
    })
  }

  if (version >= 19) {
    t.test(`version ${version}: filled pages of both codecs open`, t =>
      session(t, copyOf(t, 'compression'), async client => {
        for (const key of ['stored:zstd', 'stored:lz4', 'journaled:zstd']) {
          const entries = (await client.xrange(key, '-', '+')).map(entry => `XADD ${key} ${entry.flat().join(' ')}`)
          t.same(entries, compressedAdds(key), key)
          t.equal(String(await run(client, `XCFGGET ${key}`)).includes('compression,zstd'), key.endsWith('zstd'))
        }
      }),
    )
  }

  if (version >= 18) {
    t.test(`version ${version}: buckets of IDs, rewinds and erased copies open`, async t => {
      const f = new TimerFixture(t, defaults, {})
      f.dir = copyOf(t, 'replays')
      f.clock.step(expected.nowMs - f.clock.nowMs())
      await f.open()
      for (const key of ['stored', 'journaled']) {
        const info = await f.run(`${addsOfWindow(key).join(';')}; XINFO STREAM ${key}:window`)
        t.match(String(info), `iids-added,${WINDOW_IDS},iids-duplicates,${WINDOW_IDS},`, key)
        t.notMatch(String(await f.client.dumpBuffer(`${key}:brief`)), 'sha256/128:', 'no ID of the expired producer')
        t.same(await f.run(`XREADGROUP GROUP g c STREAMS ${key} 1`), [[key, [['2-0', null]]]])
        t.same(await f.run(`XACK ${key} g 1 2; XREADGROUP GROUP g c STREAMS ${key} >`), [[key, [['1-0', ['k', 'a']]]]])
      }
    })
  }

  if (version >= 19) {
    t.test(`version ${version}: the total of a prefix opens from the store and the journal`, async t => {
      const f = new TimerFixture(t, defaults, {})
      f.dir = copyOf(t, 'totals')
      await f.open()
      const { held, paged } = TOTAL_ENTRIES
      for (const prefix of ['stored', 'journaled']) {
        t.match(String(await f.run(`XPREFIXGET ${prefix}:`)), `total-bytes,${100 * (held + paged)},`)
        await f.run(`XGROUP DESTROY ${prefix}:held g`)
        for (let i = 0; i < 3; i++) f.pass(100)
        t.same([await f.run(`XLEN ${prefix}:held`), await f.run(`XLEN ${prefix}:paged`)], [held - 2, paged], prefix)
      }
    })
  }

  if (version >= 17) {
    t.test(`version ${version}: times of arrival and EXHAUSTED open from the store and the journal`, async t => {
      const f = new TimerFixture(t, defaults, {})
      f.dir = copyOf(t, 'arrivals')
      f.clock.step(expected.nowMs + ARRIVAL_AGE_MS - f.clock.nowMs())
      await f.open()
      f.pass(100)
      for (const key of ['stored:1', 'journaled:1']) {
        t.has(await f.config(key), { maxbytes: 1 << 20, trimmed: 1 }, key)
        t.has(await f.config(`${key} GROUP g`), { exhausted: 'discard' }, key)
      }
    })

    t.test(`version ${version}: a purge, a date's receipt, a restored dump and idempotent IDs open`, async t => {
      const f = new TimerFixture(t, defaults, {})
      f.dir = copyOf(t, 'copies')
      f.clock.step(expected.nowMs - f.clock.nowMs())
      await f.open()
      const flags = ['--key', 'loaded', '--port', String(f.server.tcpPort)]
      t.equal(await loadStreamTool([join(root, 'copies-file'), ...flags], QUIET), 0)
      for (const key of ['original', 'restored', 'loaded']) {
        await f.run(`${addIdempotent(key)}; ${setDate(key, expected.dateMs)}`)
        f.pass(1000)
        t.equal(await f.run(`XLEN ${key}`), 2, key)
      }
      t.same(await f.run('XREADGROUP GROUP g c STREAMS purged >'), [['purged', [['5000-0', ['k', 'b']]]]])
    })
  }

  if (version >= 7) {
    t.test(`version ${version}: prefix groups open from the store and the journal`, async t => {
      const f = new PrefixFixture(t, {}, {})
      f.dir = copyOf(t, 'prefixes')
      t.equal(await checkTool([f.dir], QUIET), 0)
      f.clock.step(expected.nowMs - f.clock.nowMs())
      await f.open()
      for (const prefix of PREFIXES) {
        t.same(await f.totals(prefix), [PREFIX_READY_STREAMS + 3, PREFIX_READY_STREAMS, PREFIX_READY_STREAMS, 3])
        t.equal((await f.read('c NOACK', prefix)).split(' ').length, PREFIX_READY_STREAMS)
        t.hasStrict(await f.config(`${prefix}paged GROUP g`), { maxpending: 1, maxdeliver: 9 })
        await f.run(`XPREFIXSET fair-${prefix} GROUP g WEIGHT a 5 WEIGHT b 6`)
        t.same((await f.config(`fair-${prefix}packed GROUP g`)).weights, ['a', 5, 'b', 6])
        t.same((await f.config(`fair-${prefix}paged GROUP g`)).weights, ['b', 4, 'a', 5])
      }
      f.pass(PREFIX_DELAY_MS)
      for (const prefix of PREFIXES) {
        t.same((await f.read('c', prefix)).match(/=\w+/g)?.sort(), ['=held', '=paged', '=pending'])
      }
    })
  }

  if (version < 3) continue
  t.test(
    `version ${version}: policies open from the store, the journal and a stream file, with their timers`,
    async t => {
      const f = new TimerFixture(t, defaults, {})
      f.dir = copyOf(t, 'policies')
      f.clock.step(expected.nowMs - f.clock.nowMs())
      await f.open()
      await loadStreamTool([join(root, 'policy-file'), '--port', String(f.server.tcpPort), '--key', 'loaded'], QUIET)
      const keys = [...POLICY_KEYS, 'loaded']
      for (const key of keys) t.has(await policiesOf(f.client, key), expected[key] ?? expected.stored, key)
      f.pass(POLICY_DELAY_MS)
      for (const key of keys) {
        const reply = String(await f.run(`XREADGROUP GROUP g c STREAMS ${key} >`))
        t.same(reply.match(/k,\w+/g)?.sort(), ['k,a', 'k,b', 'k,scheduled'], key)
      }
    },
  )
}
