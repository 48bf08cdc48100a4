import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { release } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { RespClient } from '../support/resp-client.js'
import { startServer } from '../support/start-server.js'

t.setTimeout(180_000)

const DOOR = fileURLToPath(new URL('../../src/runtime/heap-layout.ts', import.meta.url))
const MODES = '/sys/kernel/mm/transparent_hugepage/enabled'
const MIB = 1 << 20
const TIB = 2 ** 40
const TRIES = 60
const FAULTED_BYTES = 4 * MIB

const isLimited = process.platform !== 'linux' || !/address space +unlimited/.test(proc('self', 'limits'))
const cannotReserve = (isLimited || process.arch !== 'x64') && 'addresses are limited here'
const canAsk = release().localeCompare('6.1', 'en', { numeric: true }) >= 0
// With "always" the kernel makes huge pages by itself.
const cannotTell =
  !(canAsk && existsSync(MODES) && readFileSync(MODES, 'latin1').includes('[madvise]')) && 'not on request here'

function proc(pid: number | 'self', file: string): string {
  return readFileSync(`/proc/${pid}/${file}`, 'latin1')
}

function bytesOf(pid: number, file: string, field: string): number {
  return 1024 * Number(new RegExp(`${field}:\\s+(\\d+)`).exec(proc(pid, file))![1])
}

/** What `body` returns in a process of its own. @param limit a command of the shell that comes before */
function resultOf<T>(body: string, limit = 'true'): T {
  const program = `
    const { gatherHugePages, keepHeapTogether } = await import(${JSON.stringify(DOOR)})
    const { readFileSync } = await import('node:fs')
    const proc = file => readFileSync('/proc/self/' + file, 'latin1')
    const bytesOf = (file, field) => 1024 * proc(file).split(field + ':')[1].split('kB')[0]
    console.log(JSON.stringify(await (async () => { ${body} })()))`
  const node = [process.execPath, '--import', 'tsx', '--input-type=module', '-e', program]
  return JSON.parse(execFileSync('sh', ['-c', `${limit} && exec "$@"`, 'sh', ...node], { encoding: 'utf8' })) as T
}

t.test('a heap that grows takes few mappings instead of one for each page', { skip: cannotReserve }, async t => {
  const mappingsAfter = (first: string): number =>
    resultOf(`
      ${first}
      const before = proc('maps').split('\\n').length
      globalThis.kept = Array.from({ length: 2000 }, () => Array.from({ length: 1000 }, (_, n) => ({ n })))
      return proc('maps').split('\\n').length - before`)
  const [scattered, together] = [mappingsAfter(''), mappingsAfter('keepHeapTogether()')]
  t.ok(together < scattered / 2, `${together} mappings more, else ${scattered}`)
})

t.test('limited addresses are not used up', { skip: cannotReserve }, async t => {
  const body = `
    const before = bytesOf('status', 'VmSize')
    return [keepHeapTogether(), bytesOf('status', 'VmSize') - before]`
  const [done, moreBytes] = resultOf<[boolean, number]>(body, `ulimit -v ${(32 * TIB) / 1024}`)
  t.equal(done, false)
  t.ok(moreBytes < 1024 * MIB)
})

t.test('memory in use becomes huge pages and keeps its bytes; none is added', { skip: cannotTell }, async t => {
  const { hugeBytes, addedBytes, isWhole } = resultOf<{ hugeBytes: number; addedBytes: number; isWhole: boolean }>(`
    const sizes = [${64 * MIB}, ${64 * MIB}, ${64 * MIB}, ${TRIES * FAULTED_BYTES}]
    const [above, full, below, spare] = (globalThis.kept = sizes.map(bytes => Buffer.allocUnsafeSlow(bytes)))
    full.fill('some bytes')
    for (const sparse of [above, below]) for (let at = 0; at < sparse.length; at += 65536) sparse[at] = 1
    const before = bytesOf('status', 'RssAnon')
    gatherHugePages()
    const huge = () => bytesOf('smaps_rollup', 'AnonHugePages')
    // The kernel may refuse a page for the moment, and is asked again only after new faults.
    let faulted = 0
    while (huge() < ${48 * MIB} && faulted < spare.length) {
      spare.fill(1, faulted, (faulted += ${FAULTED_BYTES}))
      await new Promise(resolve => setTimeout(resolve, 1000))
    }
    const [hugeBytes, addedBytes] = [huge(), bytesOf('status', 'RssAnon') - before - faulted]
    return { hugeBytes, addedBytes, isWhole: full.equals(Buffer.alloc(full.length, 'some bytes')) }`)
  t.ok(hugeBytes >= 48 * MIB, `${hugeBytes} bytes in huge pages`)
  t.ok(addedBytes < 24 * MIB, `${addedBytes} bytes more`)
  t.ok(isWhole)
})

t.test('a server does both unless it is told not to', async t => {
  const usual = await startServer()
  const plain = await startServer({ args: ['--heap-side-by-side', 'no', '--huge-pages', 'no'] })
  t.teardown(() => Promise.all([usual.stop(), plain.stop()]))
  await t.test('addresses', { skip: cannotReserve }, async t => {
    t.ok(bytesOf(usual.pid, 'status', 'VmSize') > 32 * TIB)
    t.ok(bytesOf(plain.pid, 'status', 'VmSize') < 32 * TIB)
  })
  await t.test('huge pages', { skip: cannotTell }, async t => {
    const clients = [await RespClient.connect(plain.port), await RespClient.connect(usual.port)]
    const hugeBytes = (pid: number) => bytesOf(pid, 'smaps_rollup', 'AnonHugePages')
    for (let n = 0; n < TRIES && hugeBytes(usual.pid) === 0; n++) {
      for (const client of clients) await client.text('SET', `key:${n}`, 'x'.repeat(FAULTED_BYTES))
      await sleep(500)
    }
    t.ok(hugeBytes(usual.pid) > 0)
    t.equal(hugeBytes(plain.pid), 0)
    for (const client of clients) client.close()
  })
})
