// A kernel with a small address space, such as arm64 with 39 bits, refuses large mappings.

import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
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

t.setTimeout(180_000)
const MAIN = join(ROOT, 'dist/millrace.js')
const shim = preload(
  t,
  `#include <sys/mman.h>
  #include <sys/syscall.h>
  void* mmap(void* at, size_t bytes, int protection, int flags, int fd, off_t offset) {
    int is_refused = fd >= 0 && (flags & MAP_SHARED) && bytes >> 20 >= atol(getenv("REFUSED_MIB"));
    if (is_refused) return errno = ENOMEM, MAP_FAILED;
    return (void*)syscall(SYS_mmap, at, bytes, protection, flags, fd, offset);
  }
  void* mmap64(void* at, size_t bytes, int protection, int flags, int fd, off64_t offset) {
    return mmap(at, bytes, protection, flags, fd, offset);
  }`,
)
const refusing = (mib: number): string[] => [...shim, `REFUSED_MIB=${mib}`]

function run(mib: number, ...words: string[]) {
  const [program, ...args] = [...refusing(mib), ...words]
  return spawnSync(program, args, { encoding: 'utf8', cwd: ROOT })
}

async function serve(t: Test, dir: string, mib: number) {
  const server = await startServer({ dir, through: refusing(mib) })
  const client = await RespClient.connect(server.port)
  t.teardown(() => (client.close(), server.kill9()))
  return { server, client }
}

t.test('the server and the tools take the largest map that the kernel grants', async t => {
  const [dir, out, mib] = [tempDir(t), tempDir(t), 512 * 1024]
  const { server, client } = await serve(t, dir, mib)
  await client.text('XADD', 'stream', '1-1', 'f', 'v')
  t.equal(await client.text('SAVE'), '+OK\r\n')
  t.match(run(mib, MAIN, 'backup', dir, join(out, 'copy'), '--check'), { status: 0, stdout: /verified/ })
  await server.stop()
  t.match(run(mib, MAIN, 'compact', dir), { status: 0 })

  const message = /^millrace: The file \S+ cannot be mapped into memory \(\d+ MiB\): the address space is too small.\n$/
  t.match(run(1, MAIN, 'stats', dir), { status: 1, stderr: message })
  t.match(run(1, MAIN, '--port', '0', '--dir', dir), { status: 1, stderr: message })
  t.equal(await (await serve(t, dir, mib)).client.text('XLEN', 'stream'), ':1\r\n')
})

t.test('a full map refuses new data like a full disk, until some is deleted', async t => {
  const dir = tempDir(t)
  const { server, client } = await serve(t, dir, 40)
  const value = randomBytes(150_000).toString('base64')
  const set = (key: string): Promise<string> => client.text('SET', key, value)
  let [keys, reply] = [0, '']
  while (keys < 1000 && !reply.includes('address space')) {
    reply = await set(`key${keys}`)
    if (reply === '+OK\r\n') keys++
    else await client.text('SAVE')
  }
  t.match(reply, /^-MISCONF The store has reached the address space limit/)
  t.ok((await client.text('GET', 'key0')).includes(value))
  for (let i = 1; i < keys - 1; i++) await client.text('DEL', `key${i}`)
  while ((await set('again')) !== '+OK\r\n') await sleep(20)
  await server.kill9()
  const restarted = (await serve(t, dir, 60)).client
  for (const key of ['key0', `key${keys - 1}`, 'again']) t.ok((await restarted.text('GET', key)).includes(value), key)
})

t.test('a transaction that outgrows the map fails, and the store stays usable', t => {
  const script = `
    import { Environment } from './dist/storage/lmdb/environment.js'
    import { storeFailureText } from './dist/storage/system-error.js'
    const environment = new Environment(process.argv[1])
    const write = count => environment.root.transactionSync(() => {
      for (let i = 0; i < count; i++) environment.tables[1].putSync(Buffer.of(i), Buffer.alloc(1 << 20))
    })
    try { write(50) } catch (error) { console.log(storeFailureText(error, process.argv[1])) }
    write(3)
    console.log(environment.countOf(1))`
  const child = run(40, process.execPath, '--input-type=module', '-e', script, tempDir(t))
  t.match(child, { status: 0, stdout: /^The store has reached the address space limit.*\n3\n$/ })
  t.end()
})
