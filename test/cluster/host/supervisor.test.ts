// The restarts of a supervised process.

import { readFileSync } from 'node:fs'
import t from 'tap'
import { SupervisedProcess } from '../../../src/cli/cluster/supervisor.js'
import '../../support/own-process.js'
import { SLOW } from '../../support/slow.js'
import { until } from '../../support/until.js'

function supervised(script: string, reports: string[], mustStart = false): SupervisedProcess {
  const supervision = { backoff: { firstMs: 1, maxMs: 4 }, report: (message: string) => reports.push(message) }
  return new SupervisedProcess('child', ['/bin/sh', '-c', script], /ready/, { ...supervision, mustStart })
}

t.test('the pause before a restart doubles up to its limit', async t => {
  const reports: string[] = []
  const child = supervised('echo ready; exit 3', reports)
  await child.supervise()
  const pauses = (): string[] => reports.flatMap(one => /exited with 3; restarting it in (\S+) s/.exec(one)?.[1] ?? [])
  await until(() => pauses().length >= 4)
  await child.stop('SIGKILL')
  t.same(pauses().slice(0, 4), ['0.001', '0.002', '0.004', '0.004'])
})

t.test('a process that refuses its first start is given up, but not one that is killed during it', async t => {
  const reports: string[] = []
  await t.rejects(supervised('echo bad option; exit 1', reports).supervise(), /child did not start:\nbad option/)
  await t.rejects(supervised('kill -9 $$', reports, true).supervise(), /child did not start/, 'as in cluster dev')
  t.same(reports, [])
  const killed = supervised('kill -9 $$', reports)
  void killed.supervise()
  await until(() => reports.length >= 2)
  t.equal(await killed.stop('SIGKILL'), true)
})

t.test('without setpriv, a child stays in the process group, and so ends with it', SLOW, async t => {
  const groupOf = (pid: number): string => readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ').at(-1)!.split(' ')[2]
  const { PATH } = process.env
  t.teardown(() => void (process.env.PATH = PATH))
  process.env.PATH = ''
  const child = supervised('echo ready; exec /bin/sleep 600', [])
  await child.supervise()
  t.equal(groupOf(child.pid!), groupOf(process.pid))
  await child.stop('SIGKILL')
})

t.test('a stop says whether the process exited in order', SLOW, async t => {
  const child = supervised('echo ready; exec sleep 600', [])
  await child.supervise()
  t.equal(await child.stop('SIGKILL'), false)
})
