// Windows keep their ways of reading under a seccomp filter and on older kernels.

import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { cachedBytes, dropCache, whyNoCacheControl } from '../support/file-cache.js'
import { preload } from '../support/preload.js'
import { RespClient } from '../support/resp-client.js'
import { noise } from '../support/seeded.js'
import '../support/slow-setup.js'
import { startServer } from '../support/start-server.js'
import { tempDir } from '../support/temp-dir.js'
import { until } from '../support/until.js'

const MIB = 1 << 20
const [LOG_ENTRIES, LOG_ENTRY_BYTES] = [1000, 16_000]
const [INBOXES, INBOX_ENTRIES] = [60, 40]
const NOISE = noise(MIB)

/** A real filter, as systemd installs it, which refuses the calls in REFUSED. */
const FILTER = `
  #include <linux/filter.h>
  #include <linux/seccomp.h>
  #include <sys/prctl.h>
  #include <sys/syscall.h>
  __attribute__((constructor)) static void install(void) {
    struct sock_filter rules[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 451, 1, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, strstr(getenv("REFUSED"), "mincore") ? SYS_mincore : 451, 0, 1),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog program = {5, rules};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program)) abort();
  }
`

/** RWF_NOWAIT starts no read, as on Linux 6.1. Each page that a thread asks for ahead is printed. */
const OLD_KERNEL = `
  #include <sys/uio.h>
  ssize_t preadv64v2(int fd, const struct iovec* ranges, int count, off64_t at, int flags) {
    return (errno = EAGAIN), -1;
  }
  int posix_fadvise64(int fd, off64_t at, off64_t bytes, int advice) {
    if (advice == POSIX_FADV_WILLNEED && bytes == 4096 && at % 4096 == 0) dprintf(2, "ahead %ld\\n", (long)at);
    return REAL(posix_fadvise64)(fd, at, bytes, advice);
  }
`

const skip = whyNoCacheControl(t)
const dir = tempDir(t)
const file = join(dir, 'store/data.mdb')

async function start(t: Test, through: string[] = []) {
  const server = await startServer({ dir, through, args: ['--bind', '127.0.0.1', '--scrub-interval', '0'] })
  const client = await RespClient.connect(server.port)
  t.teardown(async () => {
    client.close()
    await server.stop()
  })
  return { server, client }
}

t.test('a store is filled', { skip }, async t => {
  const { client } = await start(t)
  const add = (key: string, i: number, bytes: number): Promise<unknown> =>
    client.command('XADD', key, i + 1, 'v', NOISE.subarray((i * 7919) % (MIB - bytes)).subarray(0, bytes))
  await Promise.all(Array.from({ length: LOG_ENTRIES }, (_, i) => add('log', i, LOG_ENTRY_BYTES)))
  // Packed streams that take turns, so that the chunks of each are listed in several leaves.
  for (let i = 0; i < INBOX_ENTRIES; i++) {
    await Promise.all(Array.from({ length: INBOXES }, (_, inbox) => add(`inbox:${inbox}`, i, 2500)))
    if (i % 4 === 3) await client.text('SAVE')
  }
  t.equal(await client.text('XLEN', 'log'), `:${LOG_ENTRIES}\r\n`)
})

for (const [refused, direct] of [
  ['cachestat', 1],
  ['cachestat and mincore', 0],
] as const) {
  t.test(`a replay under a filter that refuses ${refused}`, { skip }, async t => {
    dropCache(file)
    const { client } = await start(t, [...preload(t, FILTER), `REFUSED=${refused}`])
    t.match(await client.text('INFO', 'storage'), `cold_reads_direct:${direct}\r\ncold_reads_cachestat:0\r\n`)
    const before = cachedBytes(file)
    const { length } = await client.text('XRANGE', 'log', '-', '+')
    t.ok(length > LOG_ENTRIES * LOG_ENTRY_BYTES, 'all is read')
    const cached = cachedBytes(file) - before
    t.equal(cached < length / 4, direct === 1, "only direct reads spare the kernel's cache", { cached })
  })
}

t.test('a window asks for its missing leaves together', { skip }, async t => {
  const { server, client } = await start(t, preload(t, OLD_KERNEL))
  // This reads the branches.
  await client.text('XRANGE', 'inbox:7', '-', '+', 'COUNT', 1)
  const before = server.output().length
  t.match(await client.text('XRANGE', 'inbox:7', '-', '+'), new RegExp(`^\\*${INBOX_ENTRIES}\r`))
  const leaves = (): number =>
    new Set(
      server
        .output()
        .slice(before)
        .match(/^ahead \d+$/gm),
    ).size
  await t.resolves(until('several leaves were asked for', () => leaves() > 1))
})
