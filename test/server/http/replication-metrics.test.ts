// Each replication metric has one unit, and the alerts apply a threshold of that unit.

import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { RespClient } from '../../support/resp-client.js'
import { SLOW } from '../../support/slow.js'
import { ROOT } from '../../support/sources.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { eventually, metric, NEEDS_PROMTOOL, startHttp } from './fixture.js'

t.test('a Millrace replica lags by records, a Redis replica by bytes', SLOW, async t => {
  const { server, http, run } = await startHttp(t)
  const replica = await startServer({ args: ['--replicaof', `127.0.0.1 ${server.port}`] })
  t.teardown(() => replica.kill9())
  const redis = await RespClient.connect(server.port)
  t.teardown(() => redis.close())
  await redis.text('REPLCONF', 'listening-port', 1)
  await redis.text('PSYNC', '?', -1)
  const figures = async (port: number) => {
    const scrape = await http.text('/metrics')
    const names = ['lag_records', 'lag_bytes', 'lag', 'ack_age_seconds', 'lag_seconds']
    const [records, bytes, lag, age, oldAge] = names.map(name =>
      metric(scrape, `replication_${name}{replica="127.0.0.1:${port}"}`),
    )
    return { records, bytes, lag, age, oldAge }
  }
  await run(`SET large ${'x'.repeat(5000)}`)
  await eventually(async () => (await figures(replica.port)).records === 0 && (await figures(1)).bytes! > 5000)
  const [ours, theirs] = [await figures(replica.port), await figures(1)]
  t.same([ours.bytes, theirs.records], [undefined, undefined])
  t.same([ours.lag, theirs.lag], [ours.records, theirs.bytes], 'the deprecated names keep their values')
  t.type(theirs.age, 'number')
  t.equal(theirs.oldAge, theirs.age)
})

t.test('a lag of two million is an alert in records, and none in bytes', NEEDS_PROMTOOL, t => {
  const series = (name: string, replica: string, value: number) => ({
    series: `millrace_replication_${name}{replica="${replica}"}`,
    values: `${value}x10`,
  })
  const firing = (alertname: string, replica: string) => ({
    labels: `{alertname="${alertname}",replica="${replica}"}`,
    value: 1,
  })
  const test = {
    interval: '1m',
    input_series: [
      series('lag_records', 'a', 2e6),
      series('lag_bytes', 'b', 2e6),
      series('lag', 'b', 2e6),
      series('lag_bytes', 'c', 2e8),
      series('ack_age_seconds', 'd', 40),
      { series: 'up{job="millrace"}', values: '1x10' },
    ],
    promql_expr_test: [
      {
        expr: 'sum by (alertname, replica) (ALERTS{alertstate="firing"})',
        eval_time: '8m',
        exp_samples: [
          firing('MillraceReplicaBehind', 'a'),
          firing('MillraceReplicaBehind', 'c'),
          firing('MillraceReplicaSilent', 'd'),
        ],
      },
    ],
  }
  const file = join(tempDir(t), 'test.yml')
  writeFileSync(file, JSON.stringify({ rule_files: [join(ROOT, 'deploy/prometheus-alerts.yml')], tests: [test] }))
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' })
  t.equal(status, 0, 'promtool agrees', { stdout, stderr })
  t.end()
})
