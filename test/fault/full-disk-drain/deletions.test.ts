// A deletion works whatever has filled the disk.

import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { FILE_SYSTEM } from '../../support/small-disk.js'
import { payloadOf } from '../../unit/rdb/rdb-fixture.js'
import { DISK_MIB, fullDiskRig, objectOf, text } from './rig.js'

t.setTimeout(900_000)
const ALLOW_OOM = "#!lua flags=allow-oom\nreturn redis.call('RPUSH', KEYS[1], ARGV[1])"
const FILLERS: Record<string, (n: number) => string[]> = {
  'an allow-oom script': () => ['EVAL', ALLOW_OOM, '1', 'list', text(1000)],
  'a series of new allow-oom scripts': n => ['EVAL', `${ALLOW_OOM} -- ${n}`, '1', 'list', text(1000)],
  'XTENANT SET': () => ['XTENANT', 'SET', 'q', 'g', text(200), 'MAXPENDING', '5'],
}
/** XFS needs about 200 KiB to create a file, so the last part of the reserve must be larger. */
const SPENT_DISK_MIB = Math.max(DISK_MIB, FILE_SYSTEM === 'xfs' ? 24 : 0)

for (const [name, filler] of Object.entries(FILLERS)) {
  t.test(`after ${name} has used up the reserve, a deletion frees space and the jobs run`, SLOW, async t => {
    const rig = await fullDiskRig(t, SPENT_DISK_MIB)
    if (rig === undefined) return
    const { run } = rig
    await run('XGROUP CREATE q g 0 MKSTREAM; XCFGSET q GROUP g FAIRBY k; XJOBSET q g job')
    await run('XADD q 1 job a; XADD q 2 job b; XREADGROUP GROUP g c COUNT 1 STREAMS q >')
    await rig.fill(() => ['XADD', 'other', '*', 'v', text(5000)], 10)
    // A refusal may last only until the next checkpoint.
    for (let rounds = 0; rounds < 30 && (await rig.fill(filler, 20)) > 0; rounds++) await run('SAVE')
    // Scripts are stopped so early that a short result may still fit.
    t.equal(await run(`XJOBDONE q g 1 ${text(name.includes('script') ? 16_000 : 6)} p`), 1)
    t.has(objectOf(await run('XJOBWAIT q a 0')), { state: 'done', 'result-lost': 1 })
    t.same(await run('XJOBENDED q 0 RESULTS 100'), [1, ['a'], [null]], 'a lost result is not an empty one')
    await rig.crash()
    await rig.recoversBy('DEL other')
    t.same(await run('XREADGROUP GROUP g c STREAMS q >'), [['q', [['2-0', ['job', 'b']]]]])
    rig.hasNotFailed()
  })
}

type Rig = NonNullable<Awaited<ReturnType<typeof fullDiskRig>>>
const DISK_BYTES = DISK_MIB << 20
const REFUSED = /MISCONF/
const ITEM_BYTES = 500
const pushed = () => ['RPUSH', 'a', text(ITEM_BYTES)]

/** Grows the store to this share of the disk. */
async function grow(rig: Rig, share: number, command: () => string[]): Promise<void> {
  while ((await rig.info('store_live_bytes')) < share * DISK_BYTES) {
    await Promise.all(Array.from({ length: 100 }, () => rig.call(command())))
    await rig.run('SAVE')
  }
}

/** A command that grows the key `a`, and commands that would store as much again in `b`. */
const COPIERS: Record<string, [() => string[], string[]]> = {
  list: [pushed, ['SORT a BY nosort STORE b']],
  hash: [() => ['HSET', 'a', text(10), text(ITEM_BYTES)], []],
  stream: [() => ['XADD', 'a', '*', 'v', text(ITEM_BYTES)], []],
  set: [() => ['SADD', 'a', text(ITEM_BYTES)], ['SUNIONSTORE b a', 'SINTERSTORE b a', 'SDIFFSTORE b a']],
  'sorted set': [
    () => ['GEOADD', 'a', '0', '0', text(100)],
    [
      'ZUNIONSTORE b 1 a',
      'ZINTERSTORE b 1 a',
      'ZDIFFSTORE b 1 a',
      'ZRANGESTORE b a 0 -1',
      'GEORADIUS a 0 0 1 km STORE b',
    ],
  ],
}

for (const [type, [filler, lines]] of Object.entries(COPIERS)) {
  t.test(`a copy of a ${type} that does not fit is refused, and changes nothing`, SLOW, async t => {
    const rig = await fullDiskRig(t)
    if (rig === undefined) return
    await grow(rig, 0.5, filler)
    for (const line of ['COPY a b REPLACE', ...lines]) {
      await rig.run('SET b old')
      await t.rejects(rig.run(line), REFUSED, line)
      t.equal(await rig.run('SAVE; GET b'), 'old')
    }
    await rig.recoversBy('DEL a')
    rig.hasNotFailed()
  })
}

t.test('a string that does not fit is refused, however short its request', SLOW, async t => {
  const rig = await fullDiskRig(t)
  if (rig === undefined) return
  await rig.call(['SET', 'a', text(DISK_BYTES / 4)])
  await rig.run('SAVE; SET b old')
  await grow(rig, 0.55, () => ['RPUSH', 'list', text(ITEM_BYTES)])
  const bits = 8 * DISK_BYTES
  for (const key of ['b', 'new']) {
    const far = [`SETRANGE ${key} ${DISK_BYTES} x`, `SETBIT ${key} ${bits} 1`, `BITFIELD ${key} SET u8 ${bits} 1`]
    for (const line of [...far, `BITOP NOT ${key} a`, `COPY a ${key} REPLACE`])
      await t.rejects(rig.run(line), REFUSED, line)
    await t.rejects(rig.call(['RESTORE', key, '0', compressedDump(DISK_BYTES), 'REPLACE']), REFUSED)
  }
  t.same(await rig.run('SAVE; MGET b new'), ['old', null])
  t.equal(await rig.call(['RESTORE', 'new', '0', compressedDump(1000)]), 'OK')
  rig.hasNotFailed()
})

/** The payload of a string of at least `bytes`: one letter, and LZF references that each repeat it 264 times. */
function compressedDump(bytes: number): Buffer {
  const references = Math.ceil(bytes / 264)
  const length = (value: number): string => `80${value.toString(16).padStart(8, '0')}`
  const lengths = length(2 + 3 * references) + length(1 + 264 * references)
  return payloadOf(Buffer.from(`00c3${lengths}0078${'e0ff00'.repeat(references)}`, 'hex'))
}

const COPIES = Array.from({ length: 30 }, (_, n) => `COPY a b${n}`).join('; ')
const SORTS = COPIES.replaceAll('COPY a', 'SORT a BY nosort STORE')
const NOISE =
  "local function noise(n) local s = '' for i = 1, 25 do s = s .. redis.sha1hex(n .. ' ' .. i) end return s end"
const PAGE_OF_NOISE = 'noise(n) .. noise(n + 0.2) .. noise(n + 0.4) .. noise(n + 0.6) .. noise(n + 0.8):sub(-200)'
const members = (count: number): string => Array.from({ length: count }, (_, n) => `${n} ${text(1000)}`).join(' ')
const looping =
  (call: string, header = '') =>
  (rig: Rig) =>
    rig.call(['EVAL', `${header}${NOISE} for n = 0, 1e6 do redis.call(${call}) end`, '0'])
const BATCHES: Record<string, (rig: Rig) => Promise<unknown>> = {
  'a pipeline of copies': rig => rig.run(COPIES),
  'a pipeline of sorts': rig => rig.run(SORTS),
  'a transaction of copies': rig => rig.run(`MULTI; ${COPIES}; DEL a; EVAL redis.call('DEL','a') 0; EXEC`),
  'a transaction of sorts': rig => rig.run(`MULTI; ${SORTS}; DEL a; EXEC`),
  'a script that copies': looping("'COPY', 'a', 'b' .. n"),
  'a script that makes keys': looping("'SET', 'b' .. n, n"),
  'a script that makes members': looping("'ZADD', 'b0', n, noise(n)"),
  'a script that makes members just longer than a page': looping(`'ZADD', 'b0', n, ${PAGE_OF_NOISE}`),
  'a script that makes fields with an expiry': looping("'HSETEX', 'b0', 'EX', 9999, 'FIELDS', 1, noise(n), 1"),
  'an allow-oom script that makes a list': looping("'RPUSH', 'b0', noise(n)", '#!lua flags=allow-oom\n'),
}

for (const [name, batch] of Object.entries(BATCHES)) {
  t.test(`${name} stops while a checkpoint still fits`, SLOW, async t => {
    const rig = await fullDiskRig(t)
    if (rig === undefined) return
    await grow(rig, 0.1, pushed)
    t.match(await batch(rig).then(String, String), REFUSED)
    t.equal(await rig.run('EXISTS a b0'), 2, 'what fitted is stored, and the source is not deleted')
    const keys = await rig.run('DBSIZE')
    await rig.crash()
    t.equal(await rig.run('SAVE; DBSIZE'), keys)
    await rig.recoversBy('DEL a b0')
    rig.hasNotFailed()
  })
}

t.test('the checkpoint of a script on a disk that is mostly used gets the reserve', SLOW, async t => {
  const rig = await fullDiskRig(t)
  if (rig === undefined) return
  await grow(rig, 0.65, pushed)
  await t.rejects(looping(`'SADD', 'b0', ${PAGE_OF_NOISE}`)(rig), REFUSED)
  t.equal(await rig.run('SAVE'), 'OK')
  rig.hasNotFailed()
})

t.test('a request or transaction is refused if its members fit only without their index', SLOW, async t => {
  const rig = await fullDiskRig(t)
  if (rig === undefined) return
  const add = `ZADD b ${members(400)}`
  await t.rejects(rig.run(`${add} ${members(400)}`), REFUSED)
  await t.rejects(rig.run(`MULTI; ${add}; ZADD b ${members(400)}; EXEC`), REFUSED)
  t.equal(await rig.run(`${add}; SAVE; ZCARD b`), 400)
  rig.hasNotFailed()
})

t.test('output counts against the quota until its checkpoint, and no longer', SLOW, async t => {
  const rig = await fullDiskRig(t)
  if (rig === undefined) return
  await grow(rig, 0.1, pushed)
  for (let round = 0; round < 10; round++) t.equal(await rig.run('COPY a b; SAVE; DEL b; SAVE'), 'OK')
  // The reserve of a disk image is set for the disk, and would take most of this quota.
  await rig.run(`CONFIG SET max-disk-bytes ${DISK_BYTES / 4} disk-reserve-bytes 256kb`)
  await t.rejects(rig.run('COPY a b'), REFUSED)
  t.equal(await rig.run('SET small 1; COPY small b'), 1)
})
