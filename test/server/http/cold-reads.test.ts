// INFO, the metrics and the console's samples agree on reads from a real device.

import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { storeFile } from '../../unit/integrity/corrupt-store.js'
import { dropCache, whyNoCacheControl } from '../../support/file-cache.js'
import { noise } from '../../support/seeded.js'
import { tempDir } from '../../support/temp-dir.js'
import { eventually, metric, startHttp } from './fixture.js'

const COLD_READS = 20
/** Far more than are needed: a mapped page keeps up to 2 MiB around it cached, and a quick read can count as cached. */
const KEYS = 1000
const VALUE_BYTES = 10_000

t.test('cold reads are counted with their bytes and latency', { ...SLOW, skip: whyNoCacheControl(t) }, async t => {
  const dir = tempDir(t)
  const keys = Array.from({ length: KEYS }, (_, i) => `key${i}`)
  const filled = await startHttp(t, [], dir)
  const bytes = noise(KEYS * VALUE_BYTES)
  await Promise.all(keys.map((key, i) => filled.redis.set(key, bytes.subarray(i * VALUE_BYTES, (i + 1) * VALUE_BYTES))))
  await filled.server.stop()

  dropCache(storeFile(dir))
  const { http, redis } = await startHttp(t, ['--scrub-interval', '0'], dir)
  await eventually(async () => (await http.get('/api/overview')).samples.length > 0)
  const counters = async () => (await redis.info('storage')).match(/^cold_read.*/gm)!.join('\n')
  let info = await counters()
  const field = (name: string): number => Number(new RegExp(`^${name}:(\\d+)`, 'm').exec(info)![1])
  const fetchedBefore = field('cold_reads_fetched')
  let coldGets = 0
  for (const key of keys) {
    const before = field('cold_read_bytes')
    dropCache(storeFile(dir))
    await redis.getBuffer(key)
    info = await counters()
    if (field('cold_read_bytes') - before >= VALUE_BYTES && ++coldGets === COLD_READS) break
  }
  t.equal(coldGets, COLD_READS, 'a read adds the bytes of its value', { info })
  t.ok(field('cold_reads_fetched') - fetchedBefore >= COLD_READS, 'and is counted', { info })
  t.ok(field('cold_read_p50_us') > 0 && field('cold_read_p99_us') >= field('cold_read_p50_us'), 'percentiles')

  // Background work may read too, so the scrape must lie between two equal replies of INFO.
  const scrape = await eventually(async () => {
    info = await counters()
    const text = await http.text('/metrics')
    return info === (await counters()) && text
  })
  const reads = field('cold_reads_fetched') + field('cold_reads_blocking')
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
