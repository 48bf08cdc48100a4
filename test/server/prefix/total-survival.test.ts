// The sum of MAXTOTALBYTES through every kind of change, restarts, a promotion, a restore and corruption.

import { join } from 'node:path'
import t from 'tap'
import { backupTool, restoreTool } from '../../../src/cli/admin/backup.js'
import { checkTool } from '../../../src/cli/admin/check.js'
import { checkDirectory } from '../../../src/cli/admin/directory-check.js'
import { Environment } from '../../../src/storage/lmdb/environment.js'
import { Table } from '../../../src/storage/row.js'
import { seeded, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'
import { QUIET } from '../delivery/timer-fixture.js'
import { caughtUp, startNode, until } from '../replication/harness.js'
import { assertPrefixesRight } from './invariants.js'
import { addAt, idAt, range, TotalFixture } from './total-fixture.js'

t.setTimeout(600_000)

t.test('the sums are exact after random changes', SLOW, async t => {
  const [f, random] = [await TotalFixture.start(t, { packedMaxBytes: 2048 }), seeded()]
  const keys = ['t:a', 't:b', 't:c', 't:in:a', 't:in:b', 'out']
  let n = 0
  const [key, recent] = [() => random.pick(keys), () => idAt(n - random.below(60))]
  const limit = () => random.pick(['NONE', 0, 3000, 8000, 20_000, 20_000, '1gb'])
  const add = () => {
    const target = key()
    return range(0, random.between(1, 20))
      .map(() => addAt(target, n++, random.pick([60, 100, 900])))
      .join(';')
  }
  const changes = [
    ...range(0, 6).map(() => add),
    () => `XTRIM ${key()} MAXLEN ${random.below(20)}`,
    () => `XADD ${key()} MAXLEN ${random.below(20)} ${idAt(n++)} n 1`,
    () => `XDEL ${key()} ${recent()} ${recent()} ${recent()} ${recent()}`,
    () => `XDELEX ${key()} DELREF IDS 2 ${recent()} ${recent()}`,
    () => random.pick([`DEL ${key()}`, `UNLINK ${key()}`, `PEXPIRE ${key()} 150`, `SET ${key()} x PX 150`]),
    () => random.pick([`RENAME ${key()} ${key()}`, `COPY ${key()} ${key()} REPLACE`, `MOVE ${key()} 1`]),
    () => `SELECT 1; ${random.pick([`MOVE ${key()} 0`, `COPY ${key()} ${key()} DB 0 REPLACE`, add()])}; SELECT 0`,
    () => random.pick(['SWAPDB 0 1', 'FLUSHDB', 'DEBUG RELOAD', 'SAVE', 'SAVE', 'SAVE']),
    () => `XGROUP CREATE ${key()} g 0 MKSTREAM`,
    () => random.pick([`XGROUP DESTROY ${key()} g`, `XREADGROUP GROUP g c COUNT 9 STREAMS ${key()} >`]),
    () => `XACKDEL ${key()} g IDS 2 ${recent()} ${recent()}`,
    () => `XCFGSET ${key()} ${random.pick(['DROP ANY', 'DROP NONE', 'MAXLEN 9', 'MAXLEN NONE'])}`,
    () => `XPREFIXSET ${random.pick(['t:', 't:in:'])} MAXTOTALBYTES ${limit()}`,
    () => `XPREFIXSET ${random.pick(['t:', 't:in:'])} MAXTOTALBYTES ${limit()}`,
    () => random.pick(['XPREFIXSET t:in: GROUP p', 'XPREFIXDEL t:in: GROUP p', `XSCHEDULE ${key()} IN 9999999 n 1`]),
    () => `EVAL return(redis.call('RESTORE',KEYS[1],0,redis.call('DUMP',KEYS[2]),'REPLACE')) 2 ${key()} ${key()}`,
  ]
  let checked = 0
  for (let round = 0; round < sized(200, 3000); round++) {
    await f.error(random.pick(changes)())
    await f.run('PING')
    if (random.chance(0.3)) f.settle()
    if (random.chance(0.02)) await unloadEverything(f.server)
    if (random.chance(0.01)) await f.replay()
    const bytes = await Promise.all(
      keys.map(one =>
        f.config(one).then(
          ({ bytes }) => Number(bytes),
          () => 0,
        ),
      ),
    )
    for (const prefix of ['t:', 't:in:']) {
      const total = await f.totalBytes(prefix).catch(() => null)
      const sum = bytes.reduce((all, one, i) => all + (keys[i].startsWith(prefix) ? one : 0), 0)
      if (total !== null && total !== sum) return t.equal(total, sum, `${prefix} in round ${round}`)
      checked += Number(total !== null)
    }
    assertPrefixesRight(f.server.keyspace)
  }
  t.ok(checked > 50)
  await f.close(true)
  const { store } = await checkDirectory(f.dir, QUIET)
  t.same([store.findings, store.waste], [[], []])
})

t.test('a restored server removes nothing until retention resumes', SLOW, async t => {
  const f = await TotalFixture.start(t)
  await f.deal(['t:a', 't:b'], 0, 20)
  await f.run('XGROUP CREATE t:a g 0; XGROUP CREATE t:b g 0; XPREFIXSET t: MAXTOTALBYTES 1000')
  f.settle()
  await f.run(`XPREFIXSET t: DROP ACKED; SAVE; XGROUP DESTROY t:a g; XGROUP DESTROY t:b g; ${addAt('t:a', 20)}`)
  const backup = join(tempDir(t), 'backup')
  await backupTool([f.dir, backup], QUIET)
  await f.close(false)
  await restoreTool([backup, (f.dir = join(tempDir(t), 'restored'))], QUIET)
  await f.open()
  f.settle()
  t.same([await f.numbers('t:a', 't:b'), await f.totalBytes()], [range(0, 21), 2100])
  await f.run('RETENTION RESUME')
  f.pass(1000)
  f.settle()
  t.same(await f.numbers('t:a', 't:b'), range(11, 21))
})

t.test('a promoted replica has the sum, and goes on where its primary stopped', SLOW, async t => {
  const [primary, replica] = await Promise.all([startNode(t), startNode(t)])
  const add = (n: number) => addAt(`t:${n % 3}`, n).replace(/ 17\d+-0/, ` ${1_700_000_000_000 + n}-0`)
  await primary.say(...range(0, 30).map(add), 'XPREFIXSET t: MAXTOTALBYTES 2000')
  await replica.follow(primary)
  await primary.say('XGROUP CREATE t:0 g 0', ...range(30, 36).map(add))
  await until('it is trimmed', async () => (await primary.say('XLEN t:1', 'XLEN t:2')).endsWith('7'))
  await replica.say('PING').then(() => caughtUp(primary.client, replica.client))
  await replica.say('REPLICAOF NO ONE', 'XGROUP DESTROY t:0 g', ...range(36, 39).map(add))
  await until('it fits', async () => (await replica.say('XPREFIXGET t:')).includes('total-bytes 2000 '))
  for (const n of [21, 19, 20]) t.match(await replica.say(`XRANGE t:${n % 3} - + COUNT 1`), `00000000${n}-0`)
})

/** Stops the server and overwrites the first page that has `text`. */
async function corrupt(f: TotalFixture, text: string): Promise<void> {
  await f.close(true)
  const environment = new Environment(join(f.dir, 'store'))
  const keys = Array.from(environment.keys(Table.Pages), key => Buffer.from(key))
  const found = keys.find(key => environment.read(Table.Pages, key)!.includes(text))!
  environment.tables[Table.Pages].putSync(found, Buffer.from('overwritten'))
  await environment.close()
}

for (const isRepaired of [false, true]) {
  t.test(`a corrupt page of the age order is rebuilt${isRepaired ? ' after a repair' : ''}`, SLOW, async t => {
    const f = await TotalFixture.start(t)
    await f.deal(['t:first', 't:b'], 0, 20)
    await f.run('XPREFIXSET t: MAXTOTALBYTES 2000')
    await corrupt(f, 't:first')
    if (isRepaired) await checkTool([f.dir, '--repair', (f.dir = join(tempDir(t), 'repaired'))], QUIET)
    await f.open()
    await f.run(`RETENTION RESUME; ${addAt('t:b', 20)}; ${addAt('t:b', 21)}`)
    f.settle()
    t.same([await f.numbers('t:first', 't:b'), await f.totalBytes()], [range(2, 22), 2000])
  })
}

t.test('a stream with a corrupt page is passed over, and costs the others nothing', SLOW, async t => {
  const f = await TotalFixture.start(t)
  await f.run(`XADD t:bad ${idAt(0)} n unreadable`)
  await f.deal(['t:bad'], 1, 1000)
  await f.deal(['t:b'], 1000, 1020)
  await f.run('XPREFIXSET t: MAXTOTALBYTES 1gb')
  await corrupt(f, 'unreadable')
  await f.open()
  await f.run('XPREFIXSET t: MAXTOTALBYTES 1000')
  f.settle()
  t.same(await f.numbers('t:b'), range(1010, 1020))
  await f.run('DEL t:bad')
  f.settle()
  t.same([await f.numbers('t:b'), await f.totalBytes()], [range(1010, 1020), 1000])
})
