// scan(): ranges, conditions, and the clients and servers that it runs on.

import t from 'tap'
import { CLIENT_VARIANTS, onEachDeployment } from '../../../test/support/deployments.js'
import { scan } from '../../src/delivery/index.js'
import type { ScanOptions } from '../../src/delivery/index.js'

await onEachDeployment(t, 'scan', async (t, deployment) => {
  const redis = await deployment.connect()
  const numbers = Array.from({ length: 150 }, (_, i) => i + 1)
  const found = (options?: ScanOptions, key = 's'): Promise<number[]> =>
    Array.fromAsync(scan(redis, key, options), entry => parseInt(entry.id))
  await Promise.all(numbers.map(n => redis.xadd('s', n, 'n', n, 'data', JSON.stringify({ user: { id: n % 50 } }))))

  t.same([await found(), await found({ reverse: true })], [numbers, numbers.toReversed()])
  t.same(await found({ start: '(2', end: new Date(4) }), [3, 4])
  t.same(await found({ reverse: true, start: '100', count: 70 }), numbers.slice(30, 100).reverse())
  t.same([await found({ count: 0 }), await found({}, 'missing')], [[], []])
  await t.rejects(found({ start: 'soon' }), /Invalid stream ID/)

  const stop = new AbortController()
  const entries = scan(redis, 's', { signal: stop.signal })
  await entries.next()
  stop.abort(new Error('enough'))
  await t.rejects(entries.next(), /enough/)

  for (const [i, variant] of CLIENT_VARIANTS.entries()) {
    const client = await deployment.connect(variant)
    const raw = ['a', '1', 'a', 'é', 'b', '\0'].map(word => Buffer.from(word))
    await client.xadd(`v${i}`, '1-0', ...raw)
    t.same(await Array.fromAsync(scan(client, `v${i}`)), [{ id: '1-0', fields: { a: 'é', b: '\0' }, raw }])
  }

  const refused = [{ wher: {} }, { where: undefined }, { where: { n: undefined } }, { where: new Map() }, { count: -1 }]
  for (const options of [...refused, { whereJson: { data: { '/a': {} } } }, { start: new Date(NaN) }]) {
    t.throws(() => scan(redis, 's', options as ScanOptions), { name: 'UsageError' })
  }

  if (!deployment.name.startsWith('millrace')) return t.rejects(found({ contains: '7' }), /needs the command XSCAN/)
  t.same(await found({ where: { n: '17' } }), [17])
  t.same(await found({ whereJson: { data: { '/user/id': 17 } } }), [17, 67, 117])
  t.same(await found({ contains: [':17}', Buffer.from('7')], reverse: true, count: 2 }), [117, 67])
})
