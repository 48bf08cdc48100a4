// The Grafana dashboard, on the series of a host, each of which has the label `shard`.

import t from 'tap'
import { textOf } from '../../support/sources.js'

interface Target {
  readonly expr: string
  readonly legendFormat: string
}

/** A stream or a mailbox shard is on one shard, so its name is enough. */
function tellsShardsApart({ expr, legendFormat }: Target): boolean {
  const sum = /sum(?: by \((.*?)\) )?\(/.exec(expr)
  const isTotal = sum !== null && !(sum[1] ?? '').includes('shard')
  if (legendFormat.includes('{{of_shard}}')) return !isTotal && expr.includes('"of_shard"')
  return isTotal || /{{(shard|stream|mailbox_shard)}}/.test(legendFormat)
}

t.test('every query adds the shards up, or names the shard in its legend', async t => {
  const { panels } = JSON.parse(textOf('deploy/grafana-dashboard.json')) as { panels: { targets: Target[] }[] }
  const targets = panels.flatMap(panel => panel.targets)
  t.ok(targets.length > 0)
  t.same(
    targets.filter(target => !tellsShardsApart(target)),
    [],
  )
})
