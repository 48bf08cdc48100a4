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
  const isStored = (): boolean =>
    readdirSync(rig.dataDir, { recursive: true, withFileTypes: true }).some(
      file => file.isFile() && readFileSync(join(file.parentPath, file.name)).includes(SECRET),
    )
  await fillEveryPlace(rig)
  await rig.run('SAVE')
  t.match((await rig.erase('s', ...OF_ANN, '--yes')).err, 'until a vacuum')
  t.ok(isStored())
  t.match((await rig.erase('s', ...OF_ANN, '--yes', '--vacuum')).out, /: done/)
  t.notOk(isStored())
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
  const { out, err } = await rig.erase('q', '--where', 'tenant=t1', '--yes')
  t.equal(out, 'Erased 450 entries, 350 dead letters, 250 redriven copies and 600 scheduled entries.\n')
  t.match(err, 'Job records keep')
  t.match(String(await rig.run('XJOBCOUNTS q')), /dead,350\b/)
  t.equal((await rig.erase('q', '--where', 'tenant=t1')).out, '')
  t.equal(linesOf((await rig.erase('q', '--where', 'tenant=t0')).out).length, 450 + 350 + 250 + 600)
})
