// The shipped alert rules on a real Prometheus, which scrapes queues with real workers. ALERT_SPEED divides all
// durations. With 1, as in test:long, the rules are unchanged and the test takes nine minutes.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import type { Test } from 'tap'
import { JobQueue } from '../../../client/src/delivery/index.js'
import type { JobHandler } from '../../../client/src/delivery/index.js'
import { Http, onFreePort } from '../../server/http/fixture.js'
import { reservePort } from '../../support/ports.js'
import { SLOW } from '../../support/slow.js'
import { textOf } from '../../support/sources.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { until } from '../../support/until.js'
import { needs } from './container.js'

const SPEED = Number(process.env.ALERT_SPEED)
const seconds = (count: number): number => Math.round((1000 * count) / SPEED)

const hang: JobHandler<number, unknown> = (_job, signal) => once(signal, 'abort').then(() => signal.throwIfAborted())
const HANDLERS: Record<string, JobHandler<number, unknown>> = {
  healthy: job => (job.data % 10 === 9 && job.attempt === 1 ? Promise.reject(new Error('busy')) : 'ok'),
  slow: (_job, signal) => sleep(seconds(120), 'ok', { signal }),
  async reporting(job, signal) {
    for (let step = 0; ; step++) job.progress(await sleep(seconds(5), step, { signal }))
  },
  failing: () => Promise.reject(new Error('down')),
  'timing-out': hang,
  hung: hang,
}
const EXPECTED = ['MillraceGroupStuck hung', 'MillraceJobsFailing failing', 'MillraceJobsFailing timing-out']

async function startPrometheus(t: Test, target: number): Promise<Http> {
  const [dir, port] = [tempDir(t), await reservePort()]
  const rules = textOf('deploy/prometheus-alerts.yml')
  const shortened = rules.replace(/\b(\d+)m\b/g, (_, minutes) => `${seconds(60 * minutes)}ms`)
  const scrape = {
    job_name: 'millrace',
    basic_auth: { username: 'prometheus', password: 'secret' },
    static_configs: [{ targets: [`127.0.0.1:${target}`] }],
  }
  const global = { scrape_interval: `${seconds(15)}ms`, evaluation_interval: `${seconds(15)}ms` }
  writeFileSync(join(dir, 'rules.yml'), SPEED === 1 ? rules : shortened)
  writeFileSync(join(dir, 'main.yml'), JSON.stringify({ global, rule_files: ['rules.yml'], scrape_configs: [scrape] }))
  const args = ['--config.file=main.yml', '--storage.tsdb.path=data', `--web.listen-address=127.0.0.1:${port}`]
  const child = spawn('prometheus', args, { cwd: dir, stdio: 'ignore' })
  const exited = once(child, 'exit')
  t.teardown(() => child.kill('SIGKILL') && exited)
  return new Http(port)
}

const skip = SPEED > 0 ? needs('prometheus').skip : 'needs ALERT_SPEED'

t.test(
  'failing and hung queues raise alerts, and healthy and slow ones do not',
  { ...SLOW, skip, timeout: 1_200_000 },
  async t => {
    const file = join(tempDir(t), 'millrace.conf')
    const [user] = /^user prometheus .*/m.exec(textOf('docs/operations/monitoring.md'))!
    writeFileSync(file, `${user}\nbind 127.0.0.1\nrequirepass other\nhttp-stuck-seconds ${Math.ceil(60 / SPEED)}\n`)
    const [server, http] = await onFreePort(port =>
      startServer({ args: ['--include', file, '--http-port', `${port}`] }),
    )
    const redis = { host: '127.0.0.1', port: server.port, password: 'other' }
    const policy = { ackWaitMs: seconds(30), maxDeliver: 25, backoff: { minMs: seconds(1), maxMs: seconds(3600) } }
    const queues = Object.keys(HANDLERS).map(name => new JobQueue<number>(name, { redis, ...policy }))
    t.teardown(() => Promise.all(queues.map(queue => queue.close({ graceMs: 0 }))).then(server.stop))
    const prometheus = await startPrometheus(t, http.port)
    const query = async (expression: string): Promise<{ metric: Record<string, string> }[]> =>
      JSON.parse(await prometheus.text(`/api/v1/query?query=${encodeURIComponent(expression)}`)).data.result
    await until('the first scrape', async () => (await query('up == 1')).length > 0)

    for (const queue of queues)
      await queue.work(HANDLERS[queue.name], queue.name === 'timing-out' ? { timeoutMs: seconds(2) } : {})
    for (let n = 0; n < 54; n++) await Promise.all([sleep(seconds(10)), ...queues.map(queue => queue.add(n))])

    const fired = await until('three alerts', async () => {
      const series = await query('count_over_time(ALERTS{alertstate="firing",stream!=""}[1h])')
      return series.length >= EXPECTED.length && series.map(({ metric }) => `${metric.alertname} ${metric.stream}`)
    })
    t.same(fired.sort(), EXPECTED)
    const long = await query(`millrace_group_oldest_pending_age_seconds > ${90 / SPEED}`)
    t.same(long.map(({ metric }) => metric.stream).sort(), ['hung', 'reporting', 'slow'])
    t.notMatch(await prometheus.text('/api/v1/rules'), '"health":"err"')
  },
)
