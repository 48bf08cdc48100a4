// XTENANT and MAXBACKLOGPER.

import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { dumpStreamTool } from '../../../src/cli/admin/stream-dump.js'
import { loadStreamTool } from '../../../src/cli/admin/stream-load.js'
import { TENANT_PAUSE_MS, writeTenants } from '../../compatibility/formats/tenant-workload.js'
import { SLOW } from '../../support/slow.js'
import { PrefixFixture } from '../prefix/prefix-fixture.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'
import { numbersOf } from './group-rig.js'
import { QUIET } from './timer-fixture.js'

const FORMS = {
  packed: { packedMaxBytes: 32_768, setUp: 'XGROUP CREATE s g 0 MKSTREAM; XCFGSET s GROUP g' },
  paged: { packedMaxBytes: 0, setUp: 'XGROUP CREATE s g 0 MKSTREAM; XCFGSET s GROUP g' },
  inherited: { packedMaxBytes: 32_768, setUp: 'XPREFIXSET s GROUP g' },
}

async function queue(t: Test, form: keyof typeof FORMS, policy: string, tenants: string) {
  const { packedMaxBytes, setUp } = FORMS[form]
  const f = await PrefixFixture.start(t, { packedMaxBytes })
  await f.run(`${setUp} ${policy}`)
  for (const [i, tenant] of [...tenants].entries()) await f.run(`XADD s ${i + 1} k ${tenant} o x`)
  return {
    f,
    read: async (options = '') => numbersOf(await f.run(`XREADGROUP GROUP g c ${options}STREAMS s >`)).join(),
    get: (tenant: string) => f.fields(`XTENANT GET s g ${tenant}`),
  }
}

async function viaStreamFile(f: PrefixFixture): Promise<void> {
  const file = join(tempDir(f.t), 'stream')
  await f.run('SAVE')
  await dumpStreamTool([f.dir, 's', file], QUIET)
  await loadStreamTool([file, '--port', String(f.server.tcpPort), '--replace'], QUIET)
}

for (const form of Object.keys(FORMS) as (keyof typeof FORMS)[]) {
  t.test(`${form}: XADD is refused only for a tenant at its limit`, SLOW, async t => {
    const { f, read, get } = await queue(t, form, 'FAIRBY k MAXBACKLOGPER 2 FILTER o 1 x', 'aa')
    const add = (fields: string) => f.error(`XADD s * ${fields}`)
    t.equal(await add('k b k a o x'), "BACKLOG tenant 'a' has 2 unfinished entries in group 'g'; its limit is 2")
    for (const fields of ['k b o x', 'k a o excluded', 'o x', 'o x']) t.match(await add(fields), /^\d/, fields)
    t.match(await add('o x'), /^BACKLOG the unnamed tenant/)
    t.equal(await read('COUNT 1 '), '1')
    t.match(await add('k a o x'), /^BACKLOG/, 'in flight')
    await f.run('XNACK s g FAIL IDS 1 1 DELAY 100')
    t.match(await add('k a o x'), /^BACKLOG/, 'awaiting a retry')
    await f.run('XACK s g 1')
    t.match([await add('k a o x'), await add('k a o x')], [/^\d/, /^BACKLOG/])
    await f.run('XTENANT SET s g a MAXBACKLOG 3')
    t.match([await add('k a o x'), await add('k a o x')], [/^\d/, /its limit is 3/])
    await f.run('XTRIM s MINID 3')
    t.match([await add('k a o x'), await add('k a o x')], [/^\d/, /^BACKLOG/], 'a trim makes room at once')
    t.equal(f.isPacked('s'), form !== 'paged')
    await f.repeat(400, 'XADD s * k t# o x')
    t.match([f.isPacked('s'), await add('k a o x'), await get('a')], [false, /^BACKLOG/, { backlog: 3 }])
    await f.replay()
  })

  t.test(`${form}: a tenant's own limits replace the group's`, SLOW, async t => {
    const { f, read, get } = await queue(t, form, 'FAIRBY k MAXPENDINGPER 1', 'aaabbbccc')
    await f.run('XTENANT SET s g a PAUSE 1000; XTENANT SET s g b MAXPENDING 3 RATE 2 500')
    t.equal(await read(), '4,7,5')
    t.same(await get('b'), {
      backlog: 3,
      'in-flight': 2,
      'oldest-ms': null,
      'limited-by': 'rateper',
      pause: null,
      rate: 2,
      'rate-ms': 500,
      maxpending: 3,
      maxbacklog: null,
      weight: null,
    })
    t.has([await get('a'), await get('c')], [{ 'limited-by': 'pause', pause: 1000 }, { 'limited-by': 'maxpendingper' }])
    await f.run('XTENANT SET s g c PAUSE 9000')
    t.same(await f.run('XCLAIM s g other 0 7'), [], 'claims obey a pause')
    await f.replay()
    f.pass(999)
    t.equal(await read(), '6')
    t.has(await f.config('s GROUP g'), { 'limited-by': 'tenant-pause', 'tenants-paused': 2, 'tenants-with-limits': 3 })
    const { reply } = await f.block('XREADGROUP GROUP g c BLOCK 0 STREAMS s >')
    f.pass(1)
    t.equal(await reply, 's=a')
    await f.run('XTENANT SET s g c PAUSE NONE MAXPENDING 2')
    t.equal(await read(), '8')
    t.equal((await f.config('s GROUP g'))['tenants-with-limits'], 2, 'a pause that has ended leaves nothing')
  })

  t.test(`${form}: a purge ends what was never delivered`, SLOW, async t => {
    const { f, read, get } = await queue(t, form, 'ORDERBY o DEADLETTER dead', 'aaba')
    t.equal(await read(), '1')
    await f.run(`${FORMS[form].setUp.split('; ').at(-1)} FAIRBY k; XADD s 5 k a o x; XADD s 6 k a; XADD s 7 k a`)
    t.equal(await read('COUNT 1 '), '6')
    await f.run('XNACK s g FAIL IDS 1 6 DELAY 100; XADD s 8 k a')
    t.has(await get('a'), { backlog: 7, 'in-flight': 1, 'oldest-ms': null, 'limited-by': null })
    t.same([await f.run('XTENANT PURGE s g a'), await f.run('XTENANT PURGE s g a'), await f.run('XLEN s')], [5, 0, 8])
    t.has([await get('a'), await get('nobody')], [{ backlog: 2 }, { backlog: 0, 'oldest-ms': null }])
    await f.run('XACK s g 1; XADD s 9 k a')
    await f.replay()
    f.pass(100)
    t.equal((await read()).split(',').sort().join(), '3,6,9')
  })
}

t.test('a large purge takes effect at once, and removes its entries in bounded steps', SLOW, async t => {
  const { f, read, get } = await queue(t, 'paged', 'PAUSE 0 ACKWAIT 1000000', '')
  const fill = "for i = 1, 13000 do redis.call('XADD', 's', i, 'k', i % 1000 == 0 and 'b' or 'a') end"
  await f.client.eval(fill, 0)
  await f.run('XCFGSET s GROUP g FAIRBY k; XTENANT SET s g a MAXBACKLOG 2')
  const lag = async () => ((await f.run('XINFO GROUPS s')) as unknown[][])[0][11]
  t.has(await get('a'), { backlog: 12_987 }, 'with entries that are not indexed yet')
  t.equal(await f.run('XTENANT PURGE s g a'), 12_987)
  t.equal(await lag(), 13_000 - 4096)
  await f.run('XADD s 20000 k a')
  t.has(await get('a'), { backlog: 1 })
  t.equal(await read('COUNT 3 '), '1000,2000,3000')
  await f.replay()
  await viaStreamFile(f)
  t.has(await get('a'), { backlog: 1 })
  f.pass(100)
  t.equal(await lag(), 11)
  t.match(await read(), /^(\d+000,?){11}$/)
})

t.test('limits survive a checkpoint, a copy and a stream file', SLOW, async t => {
  const f = await PrefixFixture.start(t)
  await writeTenants(f.client, 's')
  const state = () => Promise.all([...'abc'].map(tenant => f.fields(`XTENANT GET s g ${tenant}`)))
  const before = await state()
  t.has(before, [{ backlog: 2, pause: TENANT_PAUSE_MS, rate: 7, maxpending: 3, weight: 2 }, { backlog: 0 }, {}])
  await f.run('COPY s copy; RENAME copy s')
  await viaStreamFile(f)
  await f.run('SAVE')
  await unloadEverything(f.server)
  t.match(await f.error('XADD s * k c'), /^BACKLOG/)
  t.same([await state(), numbersOf(await f.run('XREADGROUP GROUP g c STREAMS s >'))], [before, [5, 6]])
  f.pass(TENANT_PAUSE_MS)
  t.same(numbersOf(await f.run('XREADGROUP GROUP g c STREAMS s >')), [2])
  await f.run('XCFGSET s GROUP g FAIRBY NONE; XCFGSET s GROUP g FAIRBY k')
  t.has(await f.fields('XTENANT GET s g a'), { rate: null, weight: null })
})

t.test('bad input and missing access change nothing', SLOW, async t => {
  const { f } = await queue(t, 'packed', 'FAIRBY k', 'a')
  await f.run('XGROUP CREATE s plain 0; ACL SETUSER reader on nopass %R~s +@all')
  const digest = await f.run('DEBUG DIGEST')
  const errors = {
    'XTENANT SET s g a WEIGHT 2 RATE 1': /RATE needs a count and a period/,
    'XTENANT SET s g a': /wrong number of arguments/,
    'XTENANT SET s g a PAUSE 1 PAUSE 2': /given twice/,
    'XTENANT SET s g a PAUSE 1 MAXBACKLOG': /needs a value/,
    'XTENANT SET s g a MAXPENDING 0': /must be an integer from 1/,
    'XTENANT SET s g a ACKWAIT 1': /unknown tenant option 'ACKWAIT'/,
    [`XTENANT GET s g ${'x'.repeat(4097)}`]: /at most 4096 bytes/,
    'XTENANT PURGE s plain a': /needs a group with FAIRBY/,
    'XTENANT GET s none a': /^NOGROUP/,
    'XCFGSET s GROUP plain MAXBACKLOGPER 1': /needs FAIRBY/,
    'XCFGRESTORE s GROUP g PURGED abc 1': /malformed/,
    'XCFGRESTORE s GROUP g LIMITS a 1': /^ERR/,
  }
  for (const [command, error] of Object.entries(errors)) t.match(await f.error(command), error, command.slice(0, 50))
  const reader = f.connect()
  await reader.auth('reader', '')
  await t.resolves(reader.call('XTENANT', 'GET', 's', 'g', 'a'))
  await t.rejects(reader.call('XTENANT', 'PURGE', 's', 'g', 'a'), /NOPERM/)
  t.equal(await f.run('DEBUG DIGEST'), digest)
})
