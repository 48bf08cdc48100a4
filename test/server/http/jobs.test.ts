// What the HTTP routes show of jobs: hung ones, retries, records, and searches by ID and by field.

import t from 'tap'
import { eventually, metric } from './fixture.js'
import { startLinked } from './linked.js'

const TWELVE_MINUTES_MS = 720_000

t.test('jobs', async t => {
  const { http, run } = await startLinked(t)

  for (const stream of ['packed', 'recorded']) {
    await t.test(`${stream}: a job that is extended for twelve minutes is stuck, and its retry is not`, async t => {
      const group = { db: 0, stream, group: 'g' }
      await run(`XGROUP CREATE ${stream} g 0 MKSTREAM`, `XCFGSET ${stream} GROUP g ACKWAIT 200000`)
      if (stream === 'recorded') await run(`XJOBSET ${stream} g job`)
      const [read, extend] = [`XREADGROUP GROUP g c STREAMS ${stream} >`, `XEXTEND ${stream} g c IDS 1 1`]
      await run(`XADD ${stream} 1 job a`, read)
      await run('MULTI', `XCLAIM ${stream} g c 0 1 IDLE ${TWELVE_MINUTES_MS} JUSTID`, extend, extend, 'EXEC')
      t.match(await http.get('/api/group', group), { severity: 'stuck', reasons: [/pending for 1\d minutes/] })
      const series = `group_oldest_pending_age_seconds{db="0",stream="${stream}",group="g"}`
      t.ok(metric(await http.text('/metrics'), series)! >= 720)
      const pending = async () => (await http.get('/api/pending', group)).items[0]
      const { runningMs, idleMs, payload } = await pending()
      t.ok(runningMs! - idleMs! >= TWELVE_MINUTES_MS)
      t.equal(payload!.fields[0].value.data, 'a')

      await run(`XNACK ${stream} g SILENT IDS 1 1`, read, extend)
      t.has(await http.get('/api/group', group), { severity: 'ok', completed: 0 })
      await run(`XNACK ${stream} g FAIL IDS 1 1 DELAY 900000 REASON größe`)
      t.match(await pending(), { runningMs: null, dueAtMs: Number, error: 'größe' })
      await run(`XACK ${stream} g 1`)
      t.has(await http.get('/api/group', group), { completed: 1 })
    })

    await t.test(`${stream}: a success or new progress ends the stuck state, but a failure does not`, async t => {
      const key = `${stream}-busy`
      const severityAfter = (...lines: string[]) =>
        run(...lines).then(async () => (await http.get('/api/group', { db: 0, stream: key, group: 'g' })).severity)
      const policy = 'ACKWAIT 200000 MAXDELIVER 5 EXHAUSTED DISCARD'
      await run(`XGROUP CREATE ${key} g 0 MKSTREAM`, `XCFGSET ${key} GROUP g ${policy}`)
      if (stream === 'recorded') await run(`XJOBSET ${key} g job`)
      await run(...[1, 2, 3, 4].map(n => `XADD ${key} ${n} job ${n}`), `XREADGROUP GROUP g c COUNT 3 STREAMS ${key} >`)
      const extend = `XEXTEND ${key} g c IDS 1 1`
      t.equal(await severityAfter('MULTI', `XCLAIM ${key} g c 0 1 IDLE ${TWELVE_MINUTES_MS}`, extend, 'EXEC'), 'stuck')
      t.equal(await severityAfter(`XNACK ${key} g FAIL IDS 1 2 RETRYCOUNT 5`), 'stuck')
      t.equal(await severityAfter(`XACK ${key} g 3`), 'warning')
      if (stream === 'recorded') t.equal(await severityAfter(`${extend} PROGRESS 5`), 'ok')
    })
  }

  await t.test('a search finds the ID in every queue that the user may read', async t => {
    await run('XGROUP CREATE mail g 0 MKSTREAM', 'XJOBSET mail g job', 'XJOBADD mail 0 job x', 'COPY mail other DB 2')
    await run('XREADGROUP GROUP g c STREAMS mail >', 'ACL SETUSER ann on >pw ~mail +xjobget +xpending +select')
    const ann = http.basic('ann', 'pw')
    const found = async (as = http, job = 'x') =>
      (await as.get('/api/jobs', { job })).items.map(one => `${one.db} ${one.stream} ${one.state}`)
    t.strictSame([await found(), await found(ann)], [['0 mail running', '2 other waiting'], ['0 mail running']])
    t.strictSame([await found(http, ''), await found(http, 'y'.repeat(999))], [[], []])
    const job = { db: 0, stream: 'mail', job: 'x' }
    t.has(await http.get('/api/job', job), { consumer: 'c', payload: { fields: [{ name: 'job' }] } })
    t.equal((await ann.get('/api/job', job)).payload, null)
    t.equal((await ann.get('/api/pending', { db: 0, stream: 'mail', group: 'g' })).items[0].payload, null)
    await t.rejects(ann.get('/api/job', { ...job, db: 2, stream: 'other' }), /403/)
    await t.rejects(http.get('/api/job', { ...job, job: 'y' }), /404/)
  })

  await t.test('a search finds a dead job whose record has expired', async t => {
    await run('XCFGSET old QUEUE', 'XJOBSET old workers job KEEP 1000', 'XADD old 1 job friday')
    await run('XREADGROUP GROUP workers c STREAMS old >', 'XNACK old workers FATAL IDS 1 1')
    await run('ACL SETUSER bea on >pw ~old +xjobget')
    const found = async (as = http) =>
      (await as.get('/api/jobs', { job: 'friday' })).items.map(one => `${one.stream} ${one.state}`)
    await eventually(async () => (await found(http.basic('bea', 'pw'))).length === 0)
    t.strictSame(await run('XJOBGET old friday'), [null])
    t.strictSame(await found(), ['old dead'])
    await run('XJOBREMOVE old IDS 1 friday')
    t.strictSame(await found(), [])
  })
})
