// Every kind of queue drains from a real disk that it has filled with jobs smaller than their records, and a deletion
// works whatever has filled the disk.

import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import t from 'tap'
import type { Test } from 'tap'
import { pairsOf } from '../../src/sdk/client/replies.js'
import { SLOW } from '../support/slow.js'
import { smallDisk } from '../support/small-disk.js'
import { startServer } from '../support/start-server.js'
import { until } from '../support/until.js'

t.setTimeout(900_000)
const DISK_MIB = Number(process.env.DRAIN_DISK_MIB ?? 3)
const objectOf = (reply: unknown) => Object.fromEntries(pairsOf(reply as string[]))
/** The scrub's snapshot can cost so small a disk a checkpoint, which is then retried. */
const NO_SCRUB = ['--scrub-interval', '0']
let texts = 0
const text = (bytes: number): string =>
  createHash('shake128', { outputLength: bytes }).update(String(texts++)).digest('base64').slice(0, bytes)

async function fullDiskRig(t: Test) {
  const disk = await smallDisk(t, DISK_MIB)
  if (disk === undefined) return undefined
  const start = async () => {
    const server = await startServer({ dir: join(disk.inside, 'data'), through: disk.through, args: NO_SCRUB })
    const client = new Redis(server.port, '127.0.0.1', { protocol: 2, retryStrategy: () => null })
    t.teardown(() => (client.disconnect(), server.kill9()))
    return { server, client }
  }
  let node = await start()
  const call = ([name, ...args]: string[]) => node.client.call(name, args)
  const run = async (lines: string) => (await Promise.all(lines.split('; ').map(one => call(one.split(' '))))).at(-1)
  const info = async (name: string) => Number(new RegExp(`${name}:(\\d+)`).exec(String(await run('INFO storage')))![1])
  const hasNotFailed = () => t.notMatch(node.server.output(), /failed|Errors/)
  return {
    disk,
    call,
    run,
    info,
    hasNotFailed,
    /** Sends pipelines until one is refused altogether, and returns the number of accepted commands. */
    async fill(command: (n: number) => string[], pipeline = 500): Promise<number> {
      for (let sent = 0, accepted = 0; ;) {
        const results = await Promise.allSettled(Array.from({ length: pipeline }, () => call(command(sent++))))
        const errors = results.flatMap(result => (result.status === 'rejected' ? [result.reason] : []))
        for (const error of errors) if (!error.message.includes('MISCONF')) throw error
        accepted += pipeline - errors.length
        if (errors.length === pipeline) return accepted
        if (errors.length > 0) await run('SAVE')
      }
    },
    async crash(): Promise<void> {
      hasNotFailed()
      node.client.disconnect()
      await node.server.kill9()
      node = await start()
    },
    async recoversBy(lines: string): Promise<void> {
      await run(lines)
      await until('there is space', async () => (await info('disk_full')) === 0)
      t.equal(await run('SET after 1; SAVE'), 'OK')
    },
  }
}

const done = (bytes: number) => (key: string, ids: string[]) =>
  `XJOBDONE ${key} g ${ids.map(id => `${id} ${text(bytes)} ${text(Math.min(bytes, 1024))}`).join(' ')}`
const nack = (mode: string, bytes: number) => (key: string, ids: string[]) =>
  ids.map(id => `XNACK ${key} g ${mode} IDS 1 ${id} REASON ${text(bytes)}`).join('; ')

interface Kind {
  policy?: string
  delayMs?: number
  dataBytes?: number
  /** The answer to each attempt. */
  answers: ((key: string, ids: string[]) => string)[]
  /** What every record has in the end. */
  record: Record<string, unknown>
  hasAllLetters?: boolean
  /** Afterwards the disk is filled again, and the records expire. */
  expires?: boolean
  hasPrefix?: boolean
  isDiskTaken?: boolean
}
const DONE = { state: 'done', result: /^.{64}$/, progress: /^.{64}$/ }
const DEAD = { state: 'dead', error: /^.{64}/ }
const LETTERS = 'DEADLETTER dead'
const KINDS: Record<string, Kind> = {
  'short results': { expires: true, answers: [done(64)], record: DONE },
  'large results': { answers: [done(16_000)], record: { state: 'done' } },
  failures: { answers: [nack('FAIL', 1000), done(64)], record: { ...DONE, error: /^.{64}/ } },
  'dead letters': { policy: LETTERS, answers: [nack('FATAL', 1000)], record: DEAD, hasAllLetters: true },
  'large dead letters': { policy: LETTERS, dataBytes: 1000, answers: [nack('FATAL', 1000)], record: DEAD },
  delays: { delayMs: 1500, answers: [done(64)], record: DONE },
  tenants: { policy: 'FAIRBY tenant ORDERBY data', answers: [done(64)], record: DONE },
  'a prefix': { hasPrefix: true, answers: [done(64)], record: DONE },
  'another program that takes the rest': { isDiskTaken: true, answers: [done(64)], record: DONE },
}

for (const [name, kind] of Object.entries(KINDS)) {
  t.test(`a queue with records and ${name} drains from a full disk`, SLOW, async t => {
    const rig = await fullDiskRig(t)
    if (rig === undefined) return
    const { run, info } = rig
    const keys = Array.from({ length: kind.hasPrefix ? 8 : 1 }, (_, i) => `q:${i}`)
    const policy = `ACKWAIT 600000 ${kind.policy ?? ''}`.trim()
    if (kind.hasPrefix) await run(`XPREFIXSET q: GROUP g ${policy}`)
    for (const key of keys) await run(`XGROUP CREATE ${key} g 0 MKSTREAM; XJOBSET ${key} g job`)
    if (!kind.hasPrefix) await run(`XCFGSET q:0 GROUP g ${policy}`)
    const add = (n: number) => {
      const fields = `job ${text(36)} tenant t${n % 50} data ${text(kind.dataBytes ?? 16)}`
      return `XJOBADD ${keys[n % keys.length]} ${kind.delayMs ?? 0} ${fields}`.split(' ')
    }
    let added = await rig.fill(add)
    await rig.crash()
    t.equal(await info('disk_claimed_bytes'), added * 384)
    added += await rig.fill(add)
    t.ok(added > DISK_MIB * (kind.dataBytes ? 300 : 800), `${added} jobs fit`)
    if (kind.isDiskTaken) rig.disk.fill(0)

    const attempts = new Map<string, number>()
    const read = kind.hasPrefix ? 'XREADPREFIX q: g c COUNT 250 BLOCK 60000' : undefined
    for (let left = added * kind.answers.length; left > 0;) {
      const reply = await run(read ?? 'XREADGROUP GROUP g c COUNT 250 BLOCK 60000 STREAMS q:0 >')
      if (reply === null) return void t.fail(`${left} attempts never came`)
      for (const [key, entries] of reply as [string, [string][]][]) {
        for (const [id] of entries) attempts.set(key + id, (attempts.get(key + id) ?? -1) + 1)
        for (const [attempt, answer] of kind.answers.entries()) {
          const ids = entries.map(([id]) => id).filter(id => attempts.get(key + id) === attempt)
          if (ids.length > 0) await run(answer(key, ids))
        }
        left -= entries.length
      }
    }
    if (kind.hasAllLetters) await until('every letter is written', async () => (await run('XLEN dead')) === added)

    const expected = Object.entries(kind.record).map(([field, value]) => [field, RegExp(value as string)] as const)
    let matching = 0
    for (const key of keys) {
      for (let cursor = 0, ids: string[]; ;) {
        ;[cursor, ids] = (await run(`XJOBENDED ${key} ${cursor}`)) as [number, string[]]
        if (ids.length === 0) break
        const jobs = ((await run(`XJOBGET ${key} ${ids.join(' ')}`)) as unknown[]).map(objectOf)
        matching += jobs.filter(job => expected.every(([field, value]) => value.test(String(job![field])))).length
      }
    }
    t.same([matching, await info('disk_claimed_bytes')], [added, 0])

    if (kind.expires) {
      await rig.fill(add)
      for (const key of keys) await run(`XJOBSET ${key} g job KEEP 1000`)
      await until('the records have expired', async () => objectOf(await run('XJOBINFO q:0'))!.ended === 0)
    }
    await rig.recoversBy(`DEL dead ${keys.join(' ')}`)
    rig.hasNotFailed()
  })
}

const ALLOW_OOM = "#!lua flags=allow-oom\nreturn redis.call('RPUSH', KEYS[1], ARGV[1])"
const FILLERS: Record<string, (n: number) => string[]> = {
  'an allow-oom script': () => ['EVAL', ALLOW_OOM, '1', 'list', text(1000)],
  'XTENANT SET': () => ['XTENANT', 'SET', 'q', 'g', text(200), 'MAXPENDING', '5'],
}

for (const [name, filler] of Object.entries(FILLERS)) {
  t.test(`after ${name} has used up the reserve, a deletion frees space and the jobs run`, SLOW, async t => {
    const rig = await fullDiskRig(t)
    if (rig === undefined) return
    const { run } = rig
    await run('XGROUP CREATE q g 0 MKSTREAM; XCFGSET q GROUP g FAIRBY k; XJOBSET q g job')
    await run('XADD q 1 job a; XADD q 2 job b; XREADGROUP GROUP g c COUNT 1 STREAMS q >')
    await rig.fill(() => ['XADD', 'other', '*', 'v', text(5000)], 10)
    await rig.fill(filler, 20)
    t.equal(await run('XJOBDONE q g 1 result p'), 1)
    t.has(objectOf(await run('XJOBWAIT q a 0')), { state: 'done', 'result-lost': 1 })
    t.same(await run('XJOBENDED q 0 RESULTS 100'), [1, ['a'], [null]], 'a lost result is not an empty one')
    await rig.crash()
    await rig.recoversBy('DEL other')
    t.same(await run('XREADGROUP GROUP g c STREAMS q >'), [['q', [['2-0', ['job', 'b']]]]])
    rig.hasNotFailed()
  })
}
