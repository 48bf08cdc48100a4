// Fills a disk with jobs that are smaller than their records, kills the server, and has a worker end every job.

import type { Test } from 'tap'
import { until } from '../../support/until.js'
import { DISK_MIB, fullDiskRig, objectOf, text } from './rig.js'

export const done = (bytes: number) => (key: string, ids: string[]) =>
  `XJOBDONE ${key} g ${ids.map(id => `${id} ${text(bytes)} ${text(Math.min(bytes, 1024))}`).join(' ')}`
export const nack = (mode: string, bytes: number) => (key: string, ids: string[]) =>
  ids.map(id => `XNACK ${key} g ${mode} IDS 1 ${id} REASON ${text(bytes)}`).join('; ')

export interface Kind {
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
export const DONE = { state: 'done', result: /^.{64}$/, progress: /^.{64}$/ }
export const DEAD = { state: 'dead', error: /^.{64}/ }

export async function drains(t: Test, kind: Kind): Promise<void> {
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
  t.equal(await info('disk_claimed_bytes'), added * 512)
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
}
