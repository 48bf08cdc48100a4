// The alerts for a server that is gone, evaluated by promtool.

import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ROOT } from '../support/sources.js'
import { tempDir } from '../support/temp-dir.js'
import { needs } from './container.js'

t.test('a server that does not answer is an alert, and so is one that has left discovery', needs('promtool'), t => {
  const scrapes = (values: string, alerts: string[]) => ({
    interval: '1m',
    input_series: [{ series: 'up{job="millrace",instance="a"}', values }],
    promql_expr_test: [
      {
        expr: 'sum by (alertname) (ALERTS{alertstate="firing"})',
        eval_time: '6m',
        exp_samples: alerts.map(name => ({ labels: `{alertname="${name}"}`, value: 1 })),
      },
    ],
  })
  const tests = [scrapes('1x6', []), scrapes('1 0x5', ['MillraceDown']), scrapes('1 1 stale', ['MillraceAbsent'])]
  const file = join(tempDir(t), 'test.yml')
  writeFileSync(file, JSON.stringify({ rule_files: [join(ROOT, 'deploy/prometheus-alerts.yml')], tests }))
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' })
  t.equal(status, 0, 'promtool agrees', { stdout, stderr })
  t.end()
})
