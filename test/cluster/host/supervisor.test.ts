// The restarts of a supervised process.

import t from 'tap'
import { SupervisedProcess } from '../../../src/cli/cluster/supervisor.js'
import { until } from '../../support/until.js'

function supervised(script: string, reports: string[]): SupervisedProcess {
  const supervision = { backoff: { firstMs: 1, maxMs: 4 }, report: (message: string) => reports.push(message) }
  return new SupervisedProcess('child', ['sh', '-c', script], /ready/, supervision)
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
  t.same(reports, [])
  const killed = supervised('kill -9 $$', reports)
  void killed.supervise()
  await until(() => reports.length >= 2)
  t.equal(await killed.stop('SIGKILL'), true)
})

t.test('a stop says whether the process exited in order', async t => {
  const child = supervised('echo ready; exec sleep 600', [])
  await child.supervise()
  t.equal(await child.stop('SIGKILL'), false)
})
