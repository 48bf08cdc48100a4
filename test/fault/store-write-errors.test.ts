// One write or sync of LMDB fails. Intact keys are never called corrupt, and nothing acknowledged is lost.

import { spawnSync } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { constants } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import type { Test } from 'tap'
import { preload } from '../support/preload.js'
import { RespClient } from '../support/resp-client.js'
import '../support/slow-setup.js'
import { ROOT } from '../support/sources.js'
import { startServer } from '../support/start-server.js'
import { tempDir } from '../support/temp-dir.js'

t.setTimeout(120_000)
const { EIO, ENOSPC } = constants.errno
const KEYS = 40

/** The first call of the kind FAIL on data.mdb after the file TRIGGER appears fails with ERRNO. */
const shim = preload(
  t,
  `#include <sys/uio.h>
  static int fails(int fd, const char* kind) {
    char link[64], path[4096] = "";
    if (strcmp(kind, getenv("FAIL")) != 0) return 0;
    sprintf(link, "/proc/self/fd/%d", fd);
    if (readlink(link, path, sizeof path - 1) < 0 || !strstr(path, "data.mdb") || unlink(getenv("TRIGGER"))) return 0;
    errno = atoi(getenv("ERRNO"));
    return 1;
  }
  ssize_t pwrite64(int fd, const void* bytes, size_t length, off64_t at) {
    return fails(fd, at < 8192 ? "meta" : "page") ? -1 : REAL(pwrite64)(fd, bytes, length, at);
  }
  ssize_t writev(int fd, const struct iovec* parts, int n) {
    return fails(fd, "page") ? -1 : REAL(writev)(fd, parts, n);
  }
  int fdatasync(int fd) { return fails(fd, "sync") ? -1 : REAL(fdatasync)(fd); }`,
)

const valueOf = (i: number): string => `${i}:`.padEnd(3000, 'v')

async function connect(t: Test, dir: string, through: readonly string[] = []) {
  const server = await startServer({ dir, through, args: ['--enable-debug-command', 'yes'] })
  const client = await RespClient.connect(server.port)
  t.teardown(() => (client.close(), server.kill9()))
  return { server, client }
}

/** A server with keys that are only on disk and keys that are only in the journal, whose SAVE has just failed. */
async function afterFailure(t: Test, kind: string, errno: number) {
  const [dir, trigger] = [tempDir(t), join(tempDir(t), 'trigger')]
  const { server, client } = await connect(t, dir, [...shim, `FAIL=${kind}`, `ERRNO=${errno}`, `TRIGGER=${trigger}`])
  for (let i = 0; i < KEYS; i++) {
    if (i === KEYS / 2) t.equal(await client.text('DEBUG', 'RELOAD'), '+OK\r\n')
    await client.text('SET', `key${i}`, valueOf(i))
  }
  writeFileSync(trigger, '')
  t.match(await client.text('SAVE'), /^-.*(Input\/output error|No space left)/)
  t.notOk(existsSync(trigger), 'the call failed')
  return { dir, server, client }
}

async function verify(t: Test, client: RespClient): Promise<void> {
  const wrong: number[] = []
  for (let i = 0; i < KEYS; i++) if (!(await client.text('GET', `key${i}`)).includes(valueOf(i))) wrong.push(i)
  t.same(wrong, [])
  t.match(await client.text('INFO', 'everything'), /damaged_pieces:0\r/)
  t.equal(await client.text('SAVE'), '+OK\r\n')
}

for (const kind of ['page', 'sync']) {
  t.test(`a failed ${kind} costs one checkpoint`, async t => {
    const { dir, server, client } = await afterFailure(t, kind, EIO)
    await verify(t, client)
    await server.kill9()
    await verify(t, (await connect(t, dir)).client)
  })
}

for (const errno of [EIO, ENOSPC]) {
  t.test(`a meta page that fails with errno ${errno} stops the server, and a restart has everything`, async t => {
    const { dir, server } = await afterFailure(t, 'meta', errno)
    while (existsSync(`/proc/${server.pid}`)) await sleep(5)
    t.equal(await server.stop(), 1)
    t.match(server.output(), /The server stops: a write to store\/data.mdb failed .*start the server again/)
    t.notMatch(server.output(), /defect|damaged|corrupt|Uncaught/i)
    const check = spawnSync(join(ROOT, 'dist/millrace.js'), ['check', dir], { encoding: 'utf8' })
    t.equal(check.status, 0, 'the store is intact', { output: check.stdout + check.stderr })
    await verify(t, (await connect(t, dir)).client)
  })
}

t.test('until it is closed, a disabled store fails every read, and not as corruption', t => {
  const trigger = join(tempDir(t), 'trigger')
  const script = `
    import { writeFileSync } from 'node:fs'
    import { Environment } from './dist/storage/lmdb/environment.js'
    import { sealValue } from './dist/storage/lmdb/row-checksum.js'
    const environment = new Environment(process.argv[1])
    const [key, value] = [Buffer.from('key'), Buffer.alloc(9)]
    sealValue(1, key, value)
    environment.tables[1].putSync(key, value)
    const reads = [
      () => environment.read(1, key),
      () => [...environment.scan(1, key)],
      () => [...environment.scanBorrowed(1, key)],
      () => [...environment.keys(1)],
      () => environment.countOf(1),
      () => environment.beginRead().done(),
    ]
    const attempt = work => { try { work(); return 'ok' } catch (error) { return error.name } }
    const state = () => [environment.isDisabled(), [...new Set(reads.map(attempt))], environment.space()]
    const before = state()
    writeFileSync(process.env.TRIGGER, '')
    attempt(() => environment.tables[1].putSync(Buffer.from('other'), value))
    console.log(JSON.stringify([before, state()]))`
  const words = [...shim.slice(1), 'FAIL=meta', `ERRNO=${EIO}`, `TRIGGER=${trigger}`, process.execPath]
  const child = spawnSync('env', [...words, '--input-type=module', '-e', script, tempDir(t)], { cwd: ROOT })
  t.equal(child.status, 0, 'it ends normally', { stderr: String(child.stderr) })
  const [before, after] = JSON.parse(String(child.stdout))
  t.same(before.slice(0, 2), [false, ['ok']])
  t.same(after, [true, ['StoreError'], before[2]])
  t.end()
})
