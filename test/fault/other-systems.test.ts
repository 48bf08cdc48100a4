// What differs in containers and on other machines: PID namespaces, page sizes and the unit of free space.

import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { systemClock } from 'millrace-shared/clock'
import { silentLog } from '../../src/base/log.js'
import { lmdb } from '../../src/storage/lmdb/binding.js'
import { Environment } from '../../src/storage/lmdb/environment.js'
import { Store } from '../../src/storage/store.js'
import { preload } from '../support/preload.js'
import { RespClient } from '../support/resp-client.js'
import { SLOW } from '../support/slow.js'
import { ROOT } from '../support/sources.js'
import { startServer } from '../support/start-server.js'
import { tempDir } from '../support/temp-dir.js'

t.setTimeout(120_000)
const MAIN = join(ROOT, 'dist/millrace.js')
const AS_PID_1 = ['unshare', '--pid', '--fork', '--kill-child', '--mount-proc']

function run(...[program, ...args]: string[]) {
  return spawnSync(program, args, { encoding: 'utf8', cwd: ROOT })
}

function evaluate(through: readonly string[], script: string, ...args: string[]) {
  return run(...through, process.execPath, '--input-type=module', '-e', script, ...args)
}

const NEEDS_NAMESPACES = { skip: run(...AS_PID_1, 'true').status !== 0 && 'PID namespaces are not allowed' }

t.test(
  'tools work beside a server that has their PID in another namespace',
  { ...SLOW, ...NEEDS_NAMESPACES },
  async t => {
    const [dir, out] = [tempDir(t), tempDir(t)]
    const server = await startServer({ dir, through: AS_PID_1 })
    const client = await RespClient.connect(server.port)
    t.teardown(() => (client.close(), server.kill9()))
    await client.text('XADD', 'stream', '1-1', 'f', 'v')
    await client.text('SAVE')
    t.match(await client.text('INFO', 'server'), /process_id:1\r/)
    t.match(run(...AS_PID_1, MAIN, 'backup', dir, join(out, 'copy'), '--check'), { status: 0, stdout: /verified/ })
    t.match(run(...AS_PID_1, MAIN, 'stats', dir), { status: 0, stdout: /stream/ })
    t.match(run(...AS_PID_1, MAIN, 'compact', dir), { status: 1, stderr: /is in use/ })
    await client.text('XADD', 'stream', '2-1', 'f', 'v')
    t.equal(await client.text('SAVE'), '+OK\r\n')
  },
)

t.test('a new store has 4 KiB pages where the system has 16 KiB', SLOW, t => {
  const through = preload(
    t,
    `long sysconf(int name) {
      Dl_info caller;
      int is_lmdb = dladdr(__builtin_return_address(0), &caller) && strstr(caller.dli_fname, "lmdb");
      return name == _SC_PAGESIZE && is_lmdb ? 16384 : REAL(sysconf)(name);
    }`,
  )
  const script = `
    import { lmdb } from './dist/storage/lmdb/binding.js'
    import { Environment } from './dist/storage/lmdb/environment.js'
    const [ours, plain] = [new Environment(process.argv[1]).root, lmdb().open({ path: process.argv[2] })]
    console.log(ours.getStats().pageSize, plain.getStats().pageSize)`
  t.match(evaluate(through, script, tempDir(t), tempDir(t)), { status: 0, stdout: /^4096 16384\n$/ })
  t.end()
})

t.test('an existing store keeps its page size, and estimates follow it', SLOW, async t => {
  const dir = tempDir(t)
  const open = (): Store =>
    Store.open({ dir: dir, log: silentLog(), clock: systemClock, fsync: 'no', cacheBytesMax: 1 << 20 })
  await open().close()
  rmSync(join(dir, 'store', 'data.mdb'))
  const created = lmdb().open({ path: join(dir, 'store'), pageSize: 16384, overlappingSync: false })
  await created.close()
  const server = await startServer({ dir })
  const client = await RespClient.connect(server.port)
  t.teardown(() => (client.close(), server.kill9()))
  for (let i = 0; i < 20; i++) await client.text('XADD', 'stream', '*', 'f', randomBytes(5000).toString('hex'))
  await server.stop()
  t.match(run(MAIN, 'check', dir), { status: 0 })
  const environment = new Environment(join(dir, 'store'), 'read')
  t.equal(environment.pageBytes, 16384)
  await environment.close()
  const store = open()
  t.equal(store.disk.checkpointCost(0, 3), 3 * 16384)
  await store.close()
})

t.test('free space is counted in fragments, not in preferred transfers', SLOW, t => {
  const fill = (name: string): string => `int ${name}(const char* path, struct ${name}* volume) {
    int result = REAL(${name})(path, volume);
    volume->f_bsize = 1 << 20, volume->f_frsize = 4096, volume->f_blocks = 1000, volume->f_bavail = 10;
    return result;
  }\n`
  const script = `
    import { volumeOf } from './dist/storage/disk/volume.js'
    import { storeFailureText } from './dist/storage/system-error.js'
    console.log(JSON.stringify([volumeOf('.'), storeFailureText('Input/output error', '.')]))`
  const { stdout } = evaluate(preload(t, `#include <sys/vfs.h>\n${fill('statfs')}${fill('statfs64')}`), script)
  t.same(JSON.parse(stdout), [{ totalBytes: 4_096_000, freeBytes: 40_960 }, 'No space left on device'])
  t.end()
})
