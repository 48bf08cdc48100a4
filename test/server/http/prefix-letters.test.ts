// The dead letters of a prefix group in the metrics and the API, also when their streams are gone.

import t from 'tap'
import type { DeadLetter } from '../../../src/http/api.js'
import { LetterTally } from '../../../src/http/health/letter-tally.js'
import type { StreamValue } from '../../../src/types/stream/stream-api.js'
import { SLOW } from '../../support/slow.js'
import { PrefixFixture } from '../prefix/prefix-fixture.js'
import { seeded } from '../../support/seeded.js'
import { tempDir } from '../../support/temp-dir.js'
import { eventually, metric } from './fixture.js'
import { startLinked } from './linked.js'
import type { Http } from './fixture.js'

const QUEUE = { db: 0, prefix: 'h:', group: 'g' }

function letter(key: string, group: string): string {
  const origin = `dead.stream ${key} dead.id 1-0 dead.group ${group}`
  return `${origin} dead.consumer c dead.deliveries 1 dead.reason nack dead.job j n 1`
}

function kill(key: string, id: number, tenant = 'a'): string[] {
  return [`XADD ${key} ${id} who ${tenant}`, 'XREADPREFIX h: g ann', `XNACK ${key} g FATAL IDS 1 ${id}`]
}

function shows(http: Http, letters: number, prefix = 'h:'): Promise<unknown> {
  const series = `prefix_dead_letters_waiting{db="0",prefix="${prefix}",group="g"}`
  return eventually(async () => metric(await http.text('/metrics'), series) === letters)
}

t.test('letters in default dead-letter streams show', async t => {
  const { http, run } = await startLinked(t)
  await run('XPREFIXSET h: GROUP g MAXDELIVER 3', ...kill('h:1', 1), ...kill('h:2', 2))
  await shows(http, 2)
  t.equal((await http.get('/api/prefix-letters', QUEUE)).items.length, 2)
  t.equal((await http.get('/api/dead-letters', { db: 0, stream: 'h:1', group: 'g' })).items.length, 1)
  const found = await http.get('/api/prefix-letters', { ...QUEUE, field: 'dead.id', value: '2-0' })
  t.has(found, { items: { length: 1, 0: { stream: 'h:2' } }, next: null }, 'a search goes through all their streams')
})

t.test('letters show and can be acted on after IDLETTL and a restart', SLOW, async t => {
  const dir = tempDir(t)
  const first = await startLinked(t, {}, dir)
  await first.run('XPREFIXSET h: MAXLEN 0 IDLETTL 1', 'XPREFIXSET h: GROUP g FAIRBY who DEADLETTER dead')
  await first.run('XPREFIXSET h:eu: GROUP g DEADLETTER dead-eu', `XADD dead * ${letter('h:1', 'other')}`)
  await first.run(...kill('h:1', 1), ...kill('h:1', 2), ...kill('h:2', 3, 'b'), ...kill('h:eu:1', 4))
  await eventually(async () => (await first.run('EXISTS h:1 h:2 h:eu:1')) === 0)
  await first.server.close({ save: true })

  const { http, run } = await startLinked(t, {}, dir)
  await shows(http, 4)
  await shows(http, 1, 'h:eu:')
  t.has((await http.get('/api/prefix', QUEUE)).queue, { severity: 'warning', reasons: ['4 dead letters are waiting'] })
  const letters: DeadLetter[] = []
  for (let page: { next?: string | null } = {}; page.next !== null;) {
    const paging = page.next === undefined ? {} : { cursor: page.next }
    const { items, next } = await http.get('/api/prefix-letters', { ...QUEUE, count: 1, ...paging })
    letters.push(...items)
    page = { next }
  }
  t.same(
    letters.map(({ storedIn, stream, originalId, tenant }) => `${storedIn} ${stream} ${originalId} ${tenant}`),
    ['dead h:1 1-0 a', 'dead h:1 2-0 a', 'dead h:2 3-0 b', 'dead-eu h:eu:1 4-0 a'],
  )

  await t.test('a user needs the rights of the commands', async t => {
    await run('ACL SETUSER bob on nopass ~h:* +@all', 'ACL SETUSER viewer on nopass ~* +@read')
    await t.rejects(http.basic('bob', '').get('/api/prefix-letters', QUEUE), /403/)
    await t.rejects(http.basic('bob', '').post('/api/prefix-redrive', QUEUE), /403/)
    await t.rejects(
      http.basic('viewer', '').post('/api/prefix-group-policy', { ...QUEUE, policy: { pauseMs: 1 } }),
      /403/,
    )
    t.same((await http.basic('viewer', '').get('/api/prefix', QUEUE)).queue!.allowed, [])
    await t.rejects(http.get('/api/prefix-letters', { ...QUEUE, cursor: 'x dead' }), /400/)
    await t.rejects(http.post('/api/prefix-group-policy', { ...QUEUE, group: 'none', policy: { pauseMs: 1 } }), /404/)
  })

  const group = { db: 0, stream: 'h:1', group: 'g' }
  t.same(await http.post('/api/redrive', { ...group, letters: [letters[1].id] }), { count: 1 })
  await shows(http, 3)
  await run('XADD h:1 5 who a', 'XREADPREFIX h: g ann', 'XNACK h:1 g FATAL IDS 1 5')
  t.has(await http.get('/api/group', group), { deadLetters: 1 }, 'the new stream counts its own letter')
  const latest = (await http.get('/api/dead-letters', group)).items.at(-1)!
  t.same(await http.post('/api/delete-letters', { ...group, letters: [latest.id] }), { count: 1 })
  t.has(await http.get('/api/group', group), { deadLetters: 0 })
  t.same(await http.post('/api/prefix-redrive', { ...QUEUE, tenant: 'b' }), { count: 1 })
  await shows(http, 2)
  await run('DEL dead-eu')
  await shows(http, 1)
  await run('XTRIM dead MAXLEN 0')
  await shows(http, 0)
})

t.test('a tally follows appends, deletions and trims that come between its steps', SLOW, async t => {
  const rng = seeded()
  const f = await PrefixFixture.start(t, { packedMaxBytes: 0 })
  const total = { prefix: 'h:', group: 'g', letters: 0 }
  const tally = new LetterTally(1, [total])
  const kinds = [letter('h:1', 'g'), letter('h:1', 'g2'), letter('i:1', 'g'), 'n 1']
  const step = (): boolean => tally.step(f.server.keyspace.database(0).info('dead')!.value as StreamValue)
  let own: number[] = []
  let last = 0
  const add = (): string => {
    const kind = rng.below(kinds.length)
    if (kind === 0) own.push(last + 1)
    return `XADD dead ${++last} ${kinds[kind]}`
  }
  await f.run(Array.from({ length: 3000 }, add).join(';'))
  for (let round = 0; round < 40; round++) {
    const [id, floor] = [1 + rng.below(last), rng.below(round * 60 + 1)]
    await f.run(Array.from({ length: 1 + rng.below(60) }, add).join(';'))
    await f.run(`XDEL dead ${id}; XTRIM dead MINID ${floor}`)
    own = own.filter(one => one !== id && one >= floor)
    if (rng.chance(0.5)) step()
    else {
      while (step());
      t.equal(total.letters, own.length)
    }
  }
  tally.clear()
  t.equal(total.letters, 0)
})
