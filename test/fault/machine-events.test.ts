// A real server on a machine that suspends, limits its data, or cannot write its reader table.

import { truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { dataLimit } from '../support/data-limit.js'
import { preload } from '../support/preload.js'
import { RespClient } from '../support/resp-client.js'
import { SLOW } from '../support/slow.js'
import { startServer } from '../support/start-server.js'
import type { StartOptions } from '../support/start-server.js'
import { tempDir } from '../support/temp-dir.js'
import { until } from '../support/until.js'

t.setTimeout(300_000)
const MIB = 1 << 20

async function serve(t: Test, options: StartOptions) {
  const server = await startServer({ dir: tempDir(t), ...options })
  const client = await RespClient.connect(server.port)
  t.teardown(() => (client.close(), server.kill9()))
  return { server, client }
}

t.test('hours in suspend count for delays and timeouts, and a step does not', SLOW, async t => {
  const dir = tempDir(t)
  const through = preload(
    t,
    `#include <sys/time.h>
     #include <time.h>
     static int added(const char* path) {
       const int saved = errno, seconds = access(path, F_OK) == 0 ? 7200 : 0;
       return errno = saved, seconds;
     }
     int clock_gettime(clockid_t id, struct timespec* now) {
       const int result = REAL(clock_gettime)(id, now);
       if (id == CLOCK_REALTIME) now->tv_sec += added("${dir}/step");
       if (id == CLOCK_REALTIME || id == CLOCK_BOOTTIME) now->tv_sec += added("${dir}/suspend");
       return result;
     }
     int gettimeofday(struct timeval* now, void* zone) {
       const int result = REAL(gettimeofday)(now, zone);
       now->tv_sec += added("${dir}/step") + added("${dir}/suspend");
       return result;
     }`,
  )
  const { server, client } = await serve(t, { through })
  const read = 'XREADGROUP GROUP g c STREAMS s >'
  await client.lines(['XADD s 1 f v', 'XGROUP CREATE s g 0', 'XCFGSET s GROUP g ACKWAIT 3600000', read])
  await client.lines(['XSCHEDULE later IN 3600000 f v'])
  writeFileSync(join(dir, 'step'), '')
  await until(() => server.output().includes('The clock has stepped forward'))
  t.same(await client.lines(['XLEN later', read]), [':0\r\n', '*-1\r\n'])
  writeFileSync(join(dir, 'suspend'), '')
  await until('the delay has ended', async () => (await client.text('XLEN', 'later')) === ':1\r\n')
  await until('the timeout has ended', async () => (await client.lines([read]))[0].includes('1-0'))
})

t.test('under ulimit -d a start names the limit, or takes a budget that fits', SLOW, async t => {
  await t.rejects(serve(t, { through: ['prlimit', dataLimit(70 * MIB)] }), /ulimit -d\) of \d+ MiB is too low/)
  const { client } = await serve(t, { through: ['prlimit', dataLimit(700 * MIB)] })
  const budget = Number((await client.text('CONFIG', 'GET', 'memory-budget')).split('\r\n')[4])
  t.ok(budget > 300 * MIB && budget < 400 * MIB, `${budget} bytes are about half of what Node leaves`)
})

t.test('a fault in lock.mdb names that file, and advises no restore', SLOW, async t => {
  const dir = tempDir(t)
  const { server, client } = await serve(t, { dir })
  truncateSync(join(dir, 'store/lock.mdb'))
  await t.rejects(client.lines(['SET a 1', 'SAVE']))
  await until(() => server.output().includes('store/lock.mdb of the data folder cannot be written'))
  t.notMatch(server.output(), 'Restore')
})
