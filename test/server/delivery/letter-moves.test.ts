// A dead job keeps its record and its stacks while its queue and its letters are renamed, copied, loaded or restored.

import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { checkTool } from '../../../src/cli/admin/check.js'
import { dumpStreamTool } from '../../../src/cli/admin/stream-dump.js'
import { loadStreamTool } from '../../../src/cli/admin/stream-load.js'
import { JobRecords } from '../../../src/types/queue/jobs/job-records.js'
import { seeded } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'
import { jobRig, KEEP_MS, objectOf } from './job-rig.js'
import { QUIET, START_MS } from './timer-fixture.js'
import { fill } from './write-probes.js'

const DAY_MS = 86_400_000

async function deadRig(t: Test) {
  const rig = await jobRig(t)
  const { f, scan, counts } = rig
  const kill = async (ids: string, key = 's', group = 'g'): Promise<void> => {
    await f.run(Array.from(ids.split(' '), id => `XJOBADD ${key} 0 job ${id}`).join(';'))
    const [[, entries]] = (await f.run(`XREADGROUP GROUP ${group} c STREAMS ${key} >`)) as [string, string[][]][]
    await f.run(`XNACK ${key} ${group} FATAL IDS ${entries.length} ${entries.map(([id]) => id).join(' ')} STACK here`)
  }
  /** The IDs of the dead jobs. One that has lost its stack or its data is marked. */
  const dead = async (key = 's'): Promise<string> => {
    await counts(key)
    const isIntact = ({ failures, fields }: Record<string, unknown>) => fields && String(failures).endsWith(',here')
    const jobs = await scan('dead DETAILS', { key })
    return jobs
      .map(job => job.id + (isIntact(job) ? '' : '?'))
      .toSorted()
      .join(' ')
  }
  /** Leaves only detached records, and the data only in the letters. */
  const age = async (): Promise<void> => {
    f.pass(KEEP_MS + 1000)
    await f.run('XTRIM s MAXLEN 0')
  }
  return { ...rig, kill, dead, age }
}

const numbered = (count: number, name = 'j'): string => Array.from({ length: count }, (_, i) => name + i).join(' ')

t.test('jobs in several dead-letter streams are counted, retried and removed', async t => {
  const { f, kill, dead, bulk, age } = await deadRig(t)
  await kill('a b c')
  await f.run('XCFGSET s GROUP g DEADLETTER second')
  await kill('d e f')
  await f.run('XCFGSET s QUEUE DEADLETTER third')
  await kill('g h')
  await age()
  await f.run('XCFGSET s GROUP g DEADLETTER NONE')
  await f.replay()
  await unloadEverything(f.server)
  t.equal(await dead(), 'a b c d e f g h')
  t.same([await f.run('XJOBRETRY s IDS 2 a d'), await f.run('XJOBREMOVE s IDS 2 e g')], [2, 2])
  await f.run('XTRIM dead MAXLEN 1')
  t.equal(await dead(), 'c f h')
  await f.run('ACL SETUSER ann on nopass +@all ~s ~third')
  const ann = f.connect()
  await ann.auth('ann', 'x')
  for (const denied of ['XJOBRETRY s IDS 1 c', 'XJOBREMOVE s IDS 1 f', 'XCFGRESTORE s LETTERSTREAMS dead'])
    await t.rejects(ann.call(...(denied.split(' ') as [string])), /NOPERM/)
  t.equal(await ann.call('XJOBRETRY', 's', 'IDS', 1, 'h'), 1)
  t.same([await bulk('XJOBREMOVE s', 'dead'), await f.run('XLEN dead'), await f.run('XLEN second')], [2, 0, 0])
  await f.replay()
  await f.close(true)
  t.equal(await checkTool([f.dir], QUIET), 0)
})

const MOVES = {
  'a rename there and back': ['RENAME dead away', 'RENAME away dead'],
  'a rename that the group follows': ['RENAME dead away', 'XCFGSET s GROUP g DEADLETTER away'],
  'a move to another database and back': ['MOVE dead 1', 'SELECT 1; MOVE dead 0; SELECT 0'],
  'a copy that replaces the letters': [
    'COPY dead saved; XGROUP CREATE empty g 0 MKSTREAM; RENAME empty dead',
    'COPY saved dead REPLACE',
  ],
}
for (const [name, [away, back]] of Object.entries(MOVES)) {
  t.test(`dead jobs return with their letters after ${name}`, async t => {
    const { f, kill, dead, age, details } = await deadRig(t)
    await kill('a b')
    await age()
    await f.run(away)
    t.same([await dead(), await details('a'), await f.run('XJOBRETRY s IDS 1 a')], ['', null, 0])
    f.pass(DAY_MS / 2)
    await f.replay()
    await f.run(back)
    t.equal(await dead(), 'a b')
    t.equal(await f.run('XJOBRETRY s IDS 1 a'), 1)
    f.pass(DAY_MS)
    t.equal(await dead(), 'b')
  })
}

t.test('dead jobs return with letters that are restored, or added one by one', async t => {
  const { f, kill, dead, age } = await deadRig(t)
  await kill('a b')
  await age()
  const [payload, letters] = [await f.client.dumpBuffer('dead'), await f.client.xrange('dead', '-', '+')]
  t.equal(await f.run('DEL dead').then(() => dead()), '')
  t.equal(await f.client.restore('dead', 0, payload).then(() => dead()), 'a b')
  await f.run('DEL dead; CONFIG SET packed-max-bytes 0')
  t.equal(await f.client.xadd('dead', letters[0][0], ...letters[0][1]).then(() => dead()), 'a')
  t.equal(await f.client.xadd('dead', letters[1][0], ...letters[1][1]).then(() => dead()), 'a b')
})

for (const end of ['a day', 'a removal of all dead jobs', 'a full disk']) {
  t.test(`the records of missing letters go after ${end}`, async t => {
    const { f, kill, dead, age, info, bulk } = await deadRig(t)
    await kill(numbered(300))
    await age()
    t.equal(await f.run('DEL dead').then(() => dead()), '')
    await bulk('XJOBREMOVE s', 'dead NAME other')
    t.not((await info())!.bytes, 0)
    if (end === 'a day') f.pass(DAY_MS)
    else if (end === 'a full disk') await fill(f, 'max-disk-bytes')
    else t.equal(await bulk('XJOBREMOVE s', 'dead'), 0)
    await dead()
    t.has(await info(), { bytes: 0 })
  })
}

t.test('a copy leaves the letters to the first queue, until it has its own or is the only one', async t => {
  const { f, kill, dead, age } = await deadRig(t)
  await kill('a b')
  await age()
  await f.run('COPY s own; COPY s heir')
  t.same([await dead('own'), await dead('heir')], ['', ''])
  await f.run('COPY dead own:dead; XCFGSET own GROUP g DEADLETTER own:dead')
  t.equal(await dead('own'), 'a b')
  t.equal(await f.run('XJOBRETRY own IDS 1 a'), 1)
  t.same([await dead('own'), await dead(), await dead('heir')], ['b', 'a b', ''])
  await f.run('RENAME s r')
  t.same([await dead('r'), await dead('heir')], ['a b', ''])
  await f.run('DEL r')
  t.equal(await dead('heir'), 'a b')
  await f.replay()
  t.same([await dead('own'), await dead('heir')], ['b', 'a b'])
})

t.test('stream files keep dead jobs in any order of loading, and what was cleared', async t => {
  const { f, kill, dead, age } = await deadRig(t)
  await kill('a')
  await f.run('XCFGSET s QUEUE DEADLETTER second ORDERBY NONE MAXAGE NONE')
  await kill('b')
  await age()
  await f.run('SAVE')
  const files = tempDir(t)
  for (const key of ['s', 'dead', 'second']) await dumpStreamTool([f.dir, key, join(files, key), '--checkpoint'], QUIET)
  for (const order of ['s dead second', 'second s dead', 'dead second s']) {
    await f.run('FLUSHALL')
    for (const key of order.split(' ')) {
      await loadStreamTool([join(files, key), '--port', String(f.server.tcpPort)], QUIET)
      f.pass(2000)
    }
    t.equal(await dead(), 'a b', order)
  }
  await f.run('XCFGSET s QUEUE')
  t.same([(await f.config('s GROUP g')).orderby, (await f.config('s')).maxage], [null, null])
})

t.test("dead jobs outlast a change of their prefix's DEADLETTER", async t => {
  const { f, kill, dead } = await deadRig(t)
  await f.run('XPREFIXSET p: GROUP workers DEADLETTER first; XCFGSET p:1 QUEUE')
  await kill('a', 'p:1', 'workers')
  await f.run('XPREFIXSET p: GROUP workers DEADLETTER second')
  await kill('b', 'p:1', 'workers')
  t.same([await dead('p:1'), await f.run('XLEN first'), await f.run('XLEN second')], ['a b', 1, 1])
  await f.replay()
})

t.test('a restored group has its dead jobs and its retried ones', async t => {
  const { f, kill, dead, age, states } = await deadRig(t)
  await kill('a b c')
  await age()
  await kill('d')
  await f.run('XJOBRETRY s IDS 3 a b d')
  await unloadEverything(f.server)
  await f.run('XGROUP DESTROY s g')
  f.pass(5000)
  await f.replay()
  await f.run('XCFGSET s QUEUE')
  t.same([await dead(), await states('abd'), await f.contents('s')], ['c', 'waiting waiting waiting', 'd a b'])
  const [[, entries]] = (await f.run('XREADGROUP GROUP g c STREAMS s >')) as [string, string[][]][]
  await f.run(`XACK s g ${entries.map(([id]) => id).join(' ')}`)
  t.equal(await states('abd'), 'done done done')
})

t.test('a deletion from a shared stream makes a queue look up only the letters concerned', SLOW, async t => {
  const { f, kill } = await deadRig(t)
  const count = async (key: string) => objectOf(await f.run(`XJOBCOUNTS ${key}`))!.dead
  await f.run('XCFGSET other QUEUE GROUP g DEADLETTER dead')
  for (const round of 'xy') for (const key of ['s', 'other']) await kill(numbered(300, round), key)
  t.same([await count('s'), await count('other')], [600, 600])
  const lookups = t.capture(JobRecords.prototype, 'ofLetter', JobRecords.prototype.ofLetter)
  await f.run(`XJOBRETRY other IDS 1 y7; XDEL dead ${START_MS}-650; XTRIM dead MAXLEN 1196`)
  t.same([await count('s'), await count('other')], [597, 599])
  t.ok(lookups().length < 10)
})

t.test('counts answer after deletions that a restart hides, or that overflow the log', SLOW, async t => {
  const { f, kill } = await deadRig(t)
  const count = async () => objectOf(await f.run('XJOBCOUNTS s'))!.dead
  await f.repeat(4200, 'XADD dead 1-# no letter')
  await kill(numbered(2500))
  await f.run(`XDEL dead ${START_MS}-2400`)
  await f.replay()
  t.ok(await count())
  f.pass(0)
  t.equal(await count(), 2499)
  await f.run(`XDEL dead ${START_MS}-9`)
  await f.repeat(4200, 'XDEL dead 1-#')
  f.pass(60_000)
  t.equal(await count(), 2498)
  await f.run('XTRIM dead MAXLEN 2497')
  await f.replay()
  t.equal(await count(), 2497)
})

t.test('after random moves, the dead jobs are those whose letters the queue can reach', SLOW, async t => {
  const random = seeded()
  const { f, kill, dead } = await deadRig(t)
  const keys = ['dead', 'second', 'third']
  for (const key of keys) await f.run(`XCFGSET s GROUP g DEADLETTER ${key}`).then(() => kill(key))
  for (let step = 0; step < 120; step++) {
    const key = random.pick(keys)
    const letters = await f.client.xrange(key, '-', '+')
    const [letterId, fields] = letters.length > 0 ? random.pick(letters) : ['1-1', ['none']]
    const isAway = (await f.client.exists(`${key}:away`)) === 1
    await random.pick<() => unknown>([
      () => kill(`a${step} b${step}`),
      () => kill(`c${step}`),
      () => f.run(`XCFGSET s GROUP g DEADLETTER ${key}`),
      () => f.run(`XDEL ${key} ${letterId}`),
      () => f.run(`XTRIM ${key} MAXLEN 3`),
      () => f.run(`XJOBREMOVE s IDS 1 ${fields.at(-1)}`),
      () => f.run(isAway ? `RENAME ${key}:away ${key}` : `COPY ${key} ${key}:away; DEL ${key}`),
      () => f.pass(random.pick([1, 2000, KEEP_MS])),
      () => (random.chance(0.3) ? f.replay() : unloadEverything(f.server)),
    ])()
    if (random.chance(0.5)) continue
    const all = await Promise.all(keys.map(one => f.client.xrange(one, '-', '+')))
    t.equal(
      await dead(),
      all
        .flat()
        .map(([, words]) => words.at(-1))
        .toSorted()
        .join(' '),
    )
  }
})
