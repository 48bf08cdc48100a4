// The console of two joined hosts through a failover.

import t from 'tap'
import { needsEtcd, runCli, startEtcd } from '../../cluster/harness.js'
import { TestHost } from '../../cluster/host/fixture.js'
import '../../support/slow-setup.js'
import { CHROMIUM, launchBrowser, visit } from './browser.js'

const skip = (CHROMIUM === undefined && 'chromium is not on PATH') || needsEtcd.skip

t.test('the console of joined hosts', { skip: skip || (!process.env.LONG && 'set LONG=1') }, async t => {
  const [{ urls }, browser] = await Promise.all([startEtcd(t), launchBrowser()])
  t.teardown(() => browser.close())
  const [first, second] = await Promise.all([TestHost.reserve(t), TestHost.reserve(t)])
  const cli = async (name: string, ...args: string[]): Promise<void> =>
    void t.has(await runCli([name, '--etcd', urls, ...args]), { status: 0 }, name)
  const start = (host: TestHost): Promise<void> =>
    host.start(2, ['--cluster-etcd', urls, '--http-port', String(host.httpPort)])
  await start(first)
  const { page, open, sees } = await visit(t, browser, `http://127.0.0.1:${first.httpPort}`)
  await start(second)
  for (const shard of [0, 1]) await cli('add', '--shard', first.address(shard), second.address(shard))
  await cli('status', '--wait')
  const other = await visit(t, browser, `http://127.0.0.1:${second.httpPort}`)
  const node = (view: typeof other, shard: number, host: TestHost, state: RegExp) =>
    view.page
      .getByRole('region', { name: `Shard ${shard}`, exact: true })
      .locator('tbody tr')
      .filter({ hasText: host.address(shard) })
      .filter({ hasText: state })
  const own = { ...other, page }
  await Promise.all([open('cluster'), other.open('cluster')])
  for (const shard of [0, 1]) {
    await sees(node(own, shard, first, new RegExp(`This host, shard ${shard}PrimaryOnline`)))
    await sees(node(own, shard, second, /\d\s*ReplicaIn sync/))
    await sees(node(other, shard, second, new RegExp(`This host, shard ${shard}ReplicaIn sync`)))
  }
  await other.sees('Serving')

  await first.crash()
  await sees('Connection lost')
  await sees(node(other, 0, first, /Not connected|Offline/))
  t.equal(await other.page.getByText('Serving').count(), 0)
  for (const shard of [0, 1]) {
    await sees(node(other, shard, second, /PrimaryOnline/))
    await sees(node(other, shard, first, /ReplicaOffline/))
  }
  await start(first)
  await cli('status', '--wait')
  for (const view of [own, other]) {
    for (const shard of [0, 1]) await sees(node(view, shard, first, /In sync|Online/))
    await sees(view.page.getByText('Serving'))
  }
})
