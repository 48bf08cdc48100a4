// INFO, the metrics and the console's samples agree on reads from a real device.

import t from 'tap'
import { storeFile } from '../integrity/corrupt-store.js'
import { dropCache, whyNoCacheControl } from '../support/file-cache.js'
import { noise } from '../support/seeded.js'
import { tempDir } from '../support/temp-dir.js'
import { eventually, metric, startHttp } from './fixture.js'

const KEYS = 40
const VALUE_BYTES = 10_000

t.test('cold reads are counted with their bytes and latency', { skip: whyNoCacheControl(t) }, async t => {
  const dir = tempDir(t)
  const keys = Array.from({ length: KEYS }, (_, i) => `key${i}`)
  const filled = await startHttp(t, [], dir)
  const bytes = noise(KEYS * VALUE_BYTES)
  await Promise.all(keys.map((key, i) => filled.redis.set(key, bytes.subarray(i * VALUE_BYTES, (i + 1) * VALUE_BYTES))))
  await filled.server.stop()

  const { http, redis } = await startHttp(t, ['--scrub-interval', '0'], dir)
  await eventually(async () => (await http.get('/api/overview')).samples.length > 0)
  for (const key of keys) {
    dropCache(storeFile(dir))
    await redis.getBuffer(key)
  }
  const info = await redis.info('storage')
  const field = (name: string): number => Number(new RegExp(`^${name}:(\\d+)`, 'm').exec(info)![1])
  const reads = field('cold_reads_fetched') + field('cold_reads_blocking')
  // Some pages stay cached because the server has mapped them.
  t.ok(reads >= KEYS / 2 && field('cold_read_bytes') >= (KEYS / 2) * VALUE_BYTES, 'reads and bytes', { info })
  t.ok(field('cold_read_p50_us') > 0 && field('cold_read_p99_us') >= field('cold_read_p50_us'), 'percentiles')

  const scrape = await http.text('/metrics')
  const expected = {
    cold_reads_total: reads,
    cold_reads_blocking_total: field('cold_reads_blocking'),
    cold_reads_in_flight: 0,
    cold_read_bytes_total: field('cold_read_bytes'),
    kernel_cache_reads_total: field('cold_reads_at_once'),
    cold_read_duration_seconds_count: reads,
    cold_read_duration_seconds_sum: field('cold_read_us') / 1e6,
    'cold_read_duration_seconds_bucket{le="+Inf"}': reads,
  }
  t.same(Object.fromEntries(Object.keys(expected).map(name => [name, metric(scrape, name)])), expected)
  t.ok(metric(scrape, 'cold_read_duration_seconds_bucket{le="0.0008"}')! <= reads, 'bounds are in seconds')

  const sample = await eventually(async () => (await http.get('/api/overview')).samples.find(one => one.coldReads > 0))
  t.ok(sample.coldReadBytes > 0 && sample.coldReadP50Us! > 0 && sample.coldReadP99Us! >= sample.coldReadP50Us!)
})
