// The alerts for a server that is gone, for dead letters and for failing or long jobs, evaluated by promtool.

import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { ROOT } from '../../support/sources.js'
import { tempDir } from '../../support/temp-dir.js'
import { needs } from './container.js'

function checkRules(t: Test, tests: readonly object[]): void {
  const file = join(tempDir(t), 'test.yml')
  writeFileSync(file, JSON.stringify({ rule_files: [join(ROOT, 'deploy/prometheus-alerts.yml')], tests }))
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' })
  t.equal(status, 0, 'promtool agrees', { stdout, stderr })
  t.end()
}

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
  checkRules(t, tests)
})

t.test('the dead letters of a prefix group are an alert without a series of any stream', needs('promtool'), t => {
  const labels = { job: 'millrace', instance: 'a', db: '0', prefix: 'h:', group: 'g' }
  const series = 'millrace_prefix_dead_letters_waiting{job="millrace",instance="a",db="0",prefix="h:",group="g"}'
  const alert = {
    exp_labels: { ...labels, severity: 'warning' },
    exp_annotations: { summary: 'Group g of h: has 2 dead letters.' },
  }
  const tests = [
    {
      interval: '1m',
      input_series: [{ series, values: '2x6' }],
      alert_rule_test: [{ eval_time: '6m', alertname: 'MillraceDeadLetters', exp_alerts: [alert] }],
    },
  ]
  checkRules(t, tests)
})

t.test('a group that holds retention back is one alert for all its streams', needs('promtool'), t => {
  const held = (stream: string, group: string, values: string) => ({
    series: `millrace_retention_held_bytes{job="millrace",instance="a",db="0",stream="${stream}",group="${group}"}`,
    values,
  })
  const alert = {
    exp_labels: { job: 'millrace', instance: 'a', db: '0', group: 'old', severity: 'warning' },
    exp_annotations: {
      summary: 'Group old keeps retention from removing 3kiB. Its streams are in millrace_retention_held_bytes.',
    },
  }
  const tests = [
    {
      interval: '1m',
      input_series: [held('a', 'old', '1024x31'), held('b', 'old', '2048x31'), held('a', 'busy', '0x20 5x10')],
      alert_rule_test: [{ eval_time: '31m', alertname: 'MillraceRetentionHeld', exp_alerts: [alert] }],
    },
  ]
  checkRules(t, tests)
})

t.test('a large share of failures is an alert, and so is a job that hangs beside others', needs('promtool'), t => {
  const seriesOf = (name: string) => `millrace_${name}{stream="q"${name === 'queue_jobs' ? ',state="waiting"' : ''}}`
  const open = (ageSeconds: number, succeeded: string, waiting: number) => ({
    queue_oldest_job_age_seconds: `${ageSeconds}+60x12`,
    queue_successes_total: succeeded,
    queue_jobs: `${waiting}x12`,
  })
  const unfinished = (ageSeconds: number) => ({ group_oldest_unfinished_age_seconds: `${ageSeconds}+60x12` })
  const scrapes = (series: Record<string, string>, alerts: string[], role = 'primary') => ({
    interval: '1m',
    input_series: [
      { series: 'up{job="millrace"}', values: '1x12' },
      { series: `millrace_info{role="${role}"}`, values: '1x12' },
      ...Object.entries(series).map(([name, values]) => ({ series: seriesOf(name), values })),
    ],
    promql_expr_test: [
      {
        expr: 'sum by (alertname) (ALERTS{alertstate="firing"})',
        eval_time: '12m',
        exp_samples: alerts.map(name => ({ labels: `{alertname="${name}"}`, value: 1 })),
      },
    ],
  })
  const totals = (failed: string, succeeded: string) => ({
    queue_failures_total: failed,
    queue_successes_total: succeeded,
  })
  checkRules(t, [
    scrapes(totals('0+100x12', '0x12'), ['MillraceJobsFailing']),
    scrapes(totals('0+100x12', '0+200x12'), ['MillraceJobsFailing']),
    scrapes(totals('0+100x12', '0+900x12'), []),
    scrapes(totals('0+100x12', '0x12'), [], 'replica'),
    scrapes(totals('0 5x11', '0x12'), []),
    scrapes(totals('900x12', '0x12'), []),
    scrapes({ group_oldest_pending_age_seconds: '3600+60x12', group_stuck: '0x12' }, ['MillraceJobRunsLong']),
    scrapes({ ...unfinished(600), group_oldest_unread_age_seconds: '0x12' }, ['MillraceEntryUnfinished']),
    scrapes({ ...unfinished(600), group_oldest_unread_age_seconds: '600+60x12' }, ['MillraceGroupBehind']),
    scrapes({ ...unfinished(600), ...open(600, '0+1x12', 1) }, []),
    scrapes(unfinished(600), [], 'replica'),
    scrapes(unfinished(0), []),
    scrapes(open(300, '7x12', 102), ['MillraceJobsUnfinished']),
    scrapes(open(300, '7x12', 102), [], 'replica'),
    scrapes(open(300, '7+1x12', 102), []),
    scrapes(open(300, '7x12', 0), []),
    scrapes(open(6 * 3600, '7+1x12', 1), ['MillraceJobsUnfinished']),
    scrapes({ sync_age_seconds: '0x11 12' }, ['MillraceDiskStalled']),
    scrapes({ sync_age_seconds: '2x12' }, []),
    scrapes({ replication_halted: '0x9 1x2' }, ['MillraceReplicaHalted']),
    scrapes({ replication_halted: '0x11 1' }, []),
  ])
})

t.test('a stalled mailbox shard is an alert, and so is any step backwards of its sequence', needs('promtool'), t => {
  const scrapes = (series: Record<string, string>, alerts: string[]) => ({
    interval: '1m',
    input_series: [
      { series: 'up{job="millrace"}', values: '1x4' },
      ...Object.entries(series).map(([name, values]) => ({ series: `millrace_mailbox_${name}{prefix="m:"}`, values })),
    ],
    promql_expr_test: [
      {
        expr: 'sum by (alertname) (ALERTS{alertstate="firing"})',
        eval_time: '4m',
        exp_samples: alerts.map(name => ({ labels: `{alertname="MillraceMailbox${name}"}`, value: 1 })),
      },
    ],
  })
  checkRules(t, [
    scrapes({ stalled: '0 1x3' }, ['Stalled']),
    scrapes({ stalled: '0x3 1', seq_regressions_total: '0x4' }, []),
    scrapes({ seq_regressions_total: '0 1x3' }, ['SeqRegressed']),
    scrapes({ epoch: '2 2 _ 1 1' }, ['SeqRegressed']),
    scrapes({ epoch: '2x4', watermark: '7 8 _ 5 9' }, ['SeqRegressed']),
    scrapes({ epoch: '2 2 2 3 3', watermark: '7 8 9 -1 4' }, []),
  ])
})
