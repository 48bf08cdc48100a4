// `millrace erase`: it finds every copy of what matches, and leaves everything else.

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { SLOW } from '../../../support/slow.js'
import { linesOf, Rig } from './rig.js'

const SECRET = 'Hd5Ty8Rn3Gc6Kq7Zw2Xv'
const ANN = `data {"user":"ann","mail":"${SECRET}"}`
const BOB = 'data {"user":"bob"}'
const OF_ANN = ['--where-json', 'data/user=ann']

/** Adds entries with the IDs from 1 on, and makes them dead letters of the group `g`. */
async function addDead(rig: Rig, key: string, target: string | undefined, ...entries: string[]): Promise<void> {
  if (target !== undefined) await rig.run(`XGROUP CREATE ${key} g 0 MKSTREAM; XCFGSET ${key} GROUP g ${target}`)
  for (const [i, fields] of entries.entries()) {
    await rig.run(`XADD ${key} ${i + 1} ${fields}; XREADGROUP GROUP g c STREAMS ${key} >`)
    await rig.run(`XNACK ${key} g FATAL IDS 1 ${i + 1}`)
  }
}

/** Each of two users has an entry, a letter, a copy whose entry is trimmed, and two scheduled entries. */
async function fillEveryPlace(rig: Rig): Promise<void> {
  await addDead(rig, 's', 'DEADLETTER dead', ANN, BOB, ANN, BOB)
  await rig.run('XREDRIVE s g COUNT 2; XTRIM s MINID 3')
  for (const [i, fields] of [ANN, BOB].entries()) {
    await rig.run(`XSCHEDULE s IN 9000000 ${fields}; XSCHEDULE s NAME n${i} EVERY 9000000 ${fields}`)
  }
}

function isStored(rig: Rig): boolean {
  return readdirSync(rig.dataDir, { recursive: true, withFileTypes: true }).some(
    file => file.isFile() && readFileSync(join(file.parentPath, file.name)).includes(SECRET),
  )
}

t.test('it lists every copy until it gets --yes, and then deletes only those', async t => {
  const rig = await Rig.start(t)
  await fillEveryPlace(rig)
  const totals = '1 entry, 1 dead letter, 1 redriven copy and 2 scheduled entries.'
  const listed = await rig.erase('s', ...OF_ANN, '--vacuum')
  t.equal(listed.err, `Found ${totals} Nothing was erased: that takes --yes.\n`)
  t.same(
    linesOf(listed.out).map(({ kind, stream, fields }) => `${kind} ${stream} ${JSON.parse(fields.data).user}`),
    ['scheduled s ann', 'scheduled s ann', 'redriven s ann', 'undefined s ann', 'dead-letter dead ann'],
  )
  t.equal((await rig.erase('s', ...OF_ANN, '--yes')).out, `Erased ${totals}\n`)
  t.equal((await rig.erase('s', 'dead', '--contains', SECRET)).out, '')
  t.match((await rig.erase('s', '--contains', 'bob')).err, totals)
  t.same(await rig.run('XREADGROUP GROUP g c STREAMS s >'), [['s', [['2-0', BOB.split(' ')]]]])
  await t.rejects(rig.erase('s', '--yes'), /needs a filter/)
  await t.rejects(rig.erase('s', '--contains', '', '--yes'), /not empty/)
  await t.rejects(rig.erase('s', '--where-json', 'data/~=1', '--yes'), /filter is refused: a JSON pointer/)
})

t.test('with --vacuum no file holds them afterwards', SLOW, async t => {
  const rig = await Rig.start(t)
  await fillEveryPlace(rig)
  await rig.run(`XGROUP CREATE s busy 0; XCFGSET s GROUP busy ORDERBY data FAIRBY data; XADD s * ${ANN}`)
  await rig.run('XREADGROUP GROUP busy c STREAMS s >; SAVE')
  t.match((await rig.erase('s', ...OF_ANN, '--yes')).err, 'until a vacuum')
  t.ok(isStored(rig))
  t.match((await rig.erase('s', ...OF_ANN, '--yes', '--vacuum')).out, /: done/)
  t.notOk(isStored(rig))
})

t.test('with --vacuum no job record holds them afterwards, also where the entry is gone', SLOW, async t => {
  const rig = await Rig.start(t)
  const start = (id: number, fields: string): string => `XADD q ${id} ${fields}; XREADGROUP GROUP workers c STREAMS q >`
  await rig.run(`XCFGSET q QUEUE BACKOFF 9000000 9000000; ${start(1, 'job result')}; XJOBDONE q workers 1 ${SECRET} 0`)
  await rig.run(
    `${start(2, `job id-${SECRET}`)}; XACK q workers 2; ${start(3, `job t tenant ${SECRET}`)}; XACK q workers 3`,
  )
  await rig.run(`${start(4, 'job other')}; XJOBDONE q workers 4 fine 0; XTRIM q MAXLEN 0`)
  await rig.run(`${start(5, 'job stack')}; XNACK q workers FATAL IDS 1 5 REASON oops STACK ${SECRET}`)
  await rig.run(`${start(6, 'job error')}; XNACK q workers FAIL IDS 1 6 REASON ${SECRET}`)
  await rig.run(`${start(7, `job progress`)}; XEXTEND q workers c IDS 1 7 PROGRESS ${SECRET}`)
  await rig.run(`${start(8, `job runs orderKey ${SECRET}`)}; XADD q 9 job waits tenant ${SECRET}`)
  await rig.run(`XJOBADD q 9000000 job later name ${SECRET}; XADD q 10 job ${SECRET}; XJOBCANCEL q ${SECRET}; SAVE`)
  t.ok(isStored(rig))
  t.match((await rig.erase('q', '--contains', SECRET, '--yes', '--vacuum')).out, / and 10 jobs\.\n.*: done/)
  t.notOk(isStored(rig))
  t.match(String(await rig.run('XJOBGET q other')), 'result,fine')
})

t.test('a job goes with its record, and spares the jobs that have had its ID', async t => {
  const rig = await Rig.start(t)
  await rig.run('XCFGSET q QUEUE FAIRBY user; XADD q 1 job j data bob; XREADGROUP GROUP workers c STREAMS q >')
  await rig.run('XNACK q workers FATAL IDS 1 1; XJOBADD q JOBS REUSE 0 2 job j data ann')
  t.match((await rig.erase('q', '--where', 'data=ann', '--yes')).out, / and 1 job\./)
  t.match(String(await rig.run('XJOBDETAILS q j')), /state,dead.*data,bob/)
  await rig.run('XADD q * job k user eve; XJOBCANCEL q k; XTRIM q MAXLEN 0')
  t.same(linesOf((await rig.erase('q', '--where', 'user=eve')).out), [
    { kind: 'job', stream: 'q', id: 'k', fields: { job: 'k', user: 'eve' } },
  ])
})

t.test('letters are found in a stream that no group names any more', async t => {
  const rig = await Rig.start(t)
  await addDead(rig, 'changed', 'DEADLETTER former', ANN, BOB)
  await addDead(rig, 'other', 'DEADLETTER former', ANN)
  await addDead(rig, 'gone', 'DEADLETTER orphans', ANN)
  await rig.run('XADD mixed 1 plain 1; XCFGSET changed GROUP g DEADLETTER mixed; DEL gone; RENAME changed renamed')
  await rig.run(`XADD renamed 3 ${ANN}; XREADGROUP GROUP g c STREAMS renamed >; XNACK renamed g FATAL IDS 1 3`)
  await rig.run('XADD mixed * plain 2')
  const listed = linesOf((await rig.erase('renamed', 'gone', ...OF_ANN)).out).map(line => line.stream)
  t.same(listed.sort(), ['former', 'mixed', 'orphans', 'renamed', 'renamed'])
  t.match((await rig.erase('renamed', 'gone', ...OF_ANN, '--yes')).out, 'Erased 2 entries, 3 dead letters,')
  t.same(await Promise.all(['former', 'mixed', 'orphans'].map(key => rig.redis.xlen(key))), [2, 2, 0])

  await rig.run('ACL SETUSER ann on >secret ~renamed ~mixed +@all')
  const { err } = await rig.erase('renamed', ...OF_ANN, '--user', 'ann', '--pass', 'secret')
  t.match(err, 'may not read 3 other streams')
})

t.test('a shared dead-letter stream keeps the letters of other streams, and a header matches no text', async t => {
  const rig = await Rig.start(t)
  await addDead(rig, 'p:a', 'DEADLETTER dead', ANN, 'word fatal', BOB)
  await addDead(rig, 'p:b', 'DEADLETTER dead', ANN)
  await addDead(rig, 'other', 'DEADLETTER dead', ANN)
  await addDead(rig, 'p:own', 'MAXDELIVER 3', ANN)
  t.match((await rig.erase('--prefix', 'p:', '--contains', 'fatal')).err, 'Found 1 entry, 1 dead letter,')
  t.match((await rig.erase('--prefix', 'p:', ...OF_ANN)).err, 'Found 3 entries, 3 dead letters,')
  t.match((await rig.erase('--prefix', 'p:', ...OF_ANN, '--yes')).out, 'Erased 3 entries, 3 dead letters,')
  t.same(
    (await rig.entries('dead')).map(letter => letter.split(' ')[1]),
    ['p:a', 'p:a', 'other'],
  )
  t.equal(await rig.run('XLEN p:own:dead'), 0)
})

t.test('letters are found after their stream was renamed or deleted, or their group destroyed', async t => {
  const rig = await Rig.start(t)
  await addDead(rig, 'old', 'MAXDELIVER 3', ANN)
  await addDead(rig, 'groupless', 'MAXDELIVER 3', ANN)
  await rig.run('XPREFIXSET p: GROUP g DEADLETTER p-dead')
  await addDead(rig, 'p:gone', undefined, ANN)
  await rig.run('RENAME old new; XGROUP DESTROY groupless g; DEL p:gone')
  const { out, err } = await rig.erase('new', 'groupless', 'p:gone', ...OF_ANN, '--yes')
  t.match(out, 'Erased 2 entries, 3 dead letters,')
  t.match(err, 'There is no stream "p:gone"')
  t.same(await Promise.all(['old:dead', 'groupless:dead', 'p-dead'].map(key => rig.redis.xlen(key))), [0, 0, 0])
})

t.test('a copy goes with its entry, but does not take another entry that has its ID', async t => {
  const rig = await Rig.start(t)
  for (const key of ['same', 'other']) await addDead(rig, key, 'MAXDELIVER 3', ANN)
  await rig.run(`XREDRIVE same g; XREDRIVE other g; XTRIM other MAXLEN 0; XSETID other 0-1; XADD other 1 ${BOB}`)
  t.match((await rig.erase('same', 'other', ...OF_ANN, '--yes')).out, 'Erased 1 entry, 0 dead letters, 2 redriven')
  t.same([await rig.run('XCOPIES same g REDRIVEN'), await rig.run('XCOPIES other g REDRIVEN')], [[], []])
  t.same([await rig.entries('same'), await rig.entries('other')], [[], [BOB]])
})

t.test('more matches than a page holds are all erased, and a job queue forgets its dead jobs', SLOW, async t => {
  const rig = await Rig.start(t)
  await rig.run('XCFGSET q QUEUE')
  const fill = `
    for i = 1, 1200 do
      redis.call('XSCHEDULE', 'q', 'IN', 9000000, 'job', 'later' .. i, 'tenant', 't' .. i % 2)
      redis.call('XADD', 'q', i, 'job', 'now' .. i, 'tenant', 't' .. i % 2)
      redis.call('XREADGROUP', 'GROUP', 'workers', 'c', 'STREAMS', 'q', '>')
      redis.call('XNACK', 'q', 'workers', 'FATAL', 'IDS', 1, i)
    end`
  await rig.redis.eval(fill, 0)
  await rig.run('XREDRIVE q workers COUNT 500; XTRIM q MINID 301')
  const listed = await rig.erase('q', '--where', 'tenant=t1')
  t.match(listed.err, 'Found 450 entries, 350 dead letters, 250 redriven copies, 600 scheduled entries and 1,200 jobs.')
  t.match((await rig.erase('q', '--where', 'tenant=t1', '--yes')).out, ' and 1,200 jobs.')
  t.match(String(await rig.run('XJOBCOUNTS q')), /dead,350\b/)
  t.equal((await rig.erase('q', '--where', 'tenant=t1')).out, '')
  t.equal((await rig.erase('q', '--where', 'tenant=t0')).err, listed.err)
  await rig.run('XJOBSET q NONE')
  const { out } = await rig.erase('q', '--where', 'tenant=t0', '--yes')
  t.equal(out, 'Erased 450 entries, 350 dead letters, 250 redriven copies and 600 scheduled entries.\n')
})

t.test('a misspelt key ends with a failure, after the other streams are erased', async t => {
  const rig = await Rig.start(t)
  await rig.run('XADD s 1 user bob')
  for (const flags of [[], ['--yes']]) {
    await t.rejects(rig.erase('s', 'typo', '--where', 'user=bob', ...flags), /^A stream that you named is missing/)
    t.equal(await rig.run('XLEN s'), 1 - flags.length)
  }
})
