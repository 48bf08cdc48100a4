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
import { startNode } from '../replication/harness.js'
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
    const names = ['lag_records', 'lag_bytes', 'ack_age_seconds']
    const [records, bytes, age] = names.map(name => metric(scrape, `replication_${name}{replica="127.0.0.1:${port}"}`))
    return { records, bytes, age }
  }
  await run(`SET large ${'x'.repeat(5000)}`)
  await eventually(async () => (await figures(replica.port)).records === 0 && (await figures(1)).bytes! > 5000)
  const [ours, theirs] = [await figures(replica.port), await figures(1)]
  t.same([ours.bytes, theirs.records], [undefined, undefined])
  t.type(theirs.age, 'number')
})

t.test('a replica that keeps its data from a foreign primary is reported as halted', SLOW, async t => {
  const [primary, own] = [await startNode(t), await startNode(t)]
  await own.say('SET k v')
  await own.server.close()
  const { http, run } = await startHttp(t, ['--replicaof', `127.0.0.1 ${primary.port}`], own.dir)
  const halted = async () => metric(await http.text('/metrics'), 'replication_halted')
  await eventually(async () => (await halted()) === 1)
  await run(`REPLICAOF 127.0.0.1 ${primary.port}`)
  await http.reaches('ready')
  t.equal(await halted(), 0)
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
