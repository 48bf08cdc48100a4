// A server on a real disk of a few megabytes.

import { createHash } from 'node:crypto'
import { Redis } from 'ioredis'
import type { Test } from 'tap'
import { pairsOf } from '../../../client/src/common/replies.js'
import { smallDisk } from '../../support/small-disk.js'
import { until } from '../../support/until.js'
import { startOnDisk } from '../disk-server.js'

export const DISK_MIB = Number(process.env.DRAIN_DISK_MIB ?? 3)
export const objectOf = (reply: unknown) => Object.fromEntries(pairsOf(reply as string[]))
/** The scrub's snapshot can cost so small a disk a checkpoint, which is then retried. */
const NO_SCRUB = { scrubInterval: 0 }
let texts = 0
export const text = (bytes: number): string =>
  createHash('shake128', { outputLength: bytes }).update(String(texts++)).digest('base64').slice(0, bytes)

export async function fullDiskRig(t: Test, megabytes = DISK_MIB) {
  const disk = await smallDisk(t, megabytes)
  if (disk === undefined) return undefined
  const start = async () => {
    const server = await startOnDisk(t, disk, NO_SCRUB)
    const client = new Redis(server.port, '127.0.0.1', { protocol: 2, retryStrategy: () => null })
    t.teardown(() => client.disconnect())
    return { server, client }
  }
  let node = await start()
  const call = ([name, ...args]: (string | Buffer)[]) => node.client.call(String(name), args)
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
      await node.server.crash()
      node = await start()
    },
    async recoversBy(lines: string): Promise<void> {
      await run(lines)
      await until('there is space', async () => (await info('disk_full')) === 0)
      // A disk that was not quite full has room only once the deletion is stored.
      await until('a write fits', async () => (await run('SET after 1').catch(String)) === 'OK')
      t.equal(await run('SAVE'), 'OK')
    },
  }
}
