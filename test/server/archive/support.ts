// What the archive's tests share: its tools inside the test, and a look into a restored directory.

import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { readCatalog } from '../../../src/archive/catalog.js'
import type { Timeline } from '../../../src/archive/catalog.js'
import { historyTool } from '../../../src/cli/admin/archive-history.js'
import { restoreTool } from '../../../src/cli/admin/backup.js'
import { runTool } from '../cli/admin/tool-run.js'
import { startNode, until } from '../replication/harness.js'
import type { RespClient } from '../../support/resp-client.js'
import { tempDir } from '../../support/temp-dir.js'
import type { Teardown } from '../../support/temp-dir.js'

/** A time after every earlier command and before every later one. */
export async function moment(): Promise<number> {
  await sleep(3)
  const ms = Date.now()
  await sleep(3)
  return ms
}

export async function info(client: RespClient): Promise<Record<string, string>> {
  const text = await client.text('INFO', 'storage')
  return Object.fromEntries(Array.from(text.matchAll(/^(\w+):(.*)/gm), ([, name, value]) => [name, value]))
}

export function shows(client: RespClient, field: string, value: string): Promise<unknown> {
  return until(`INFO shows ${field}:${value}`, async () => (await info(client))[field] === value)
}

/** Until the archive has everything up to now, and a base. Returns that time. */
export async function archived(client: RespClient): Promise<number> {
  await shows(client, 'archive_status', 'ok')
  const ms = await moment()
  await until('the archive has caught up', async () => {
    const fields = await info(client)
    return Number(fields.archive_through_ms) >= ms && fields.archive_status === 'ok'
  })
  return ms
}

export async function restore(t: Teardown, archive: string, ...flags: (string | number)[]) {
  const dir = join(tempDir(t), 'restored')
  return { dir, ...(await runTool(restoreTool, archive, dir, ...flags.map(String))) }
}

/** The replies of a server that is started from the restored directory. */
export async function askAt(t: Teardown, archive: string, point: number | string[], ...commands: string[]) {
  const { dir } = await restore(t, archive, ...(typeof point === 'number' ? ['--until', point] : point))
  const node = await startNode(t, {}, dir)
  const replies = await node.say(...commands)
  await node.server.close({ save: false })
  return replies
}

interface Listed {
  readonly timeMs: number
  readonly record: number
  readonly timeline: string
  readonly command: string
  readonly expired: boolean
  readonly moved: boolean
}

export async function history(archive: string, ...flags: string[]) {
  const { out } = await runTool(historyTool, archive, '--json', ...flags)
  const lines = out.split('\n').filter(line => line !== '')
  return lines.map(line => JSON.parse(line) as Listed)
}

export function onlyTimeline(archive: string): Timeline {
  const timelines = readCatalog(archive)
  if (timelines.length !== 1) throw new Error(`the archive has ${timelines.length} timelines`)
  return timelines[0]
}

/** Digests by path, of all that is not hidden. */
export function visibleFiles(archive: string): Map<string, string> {
  const paths = readCatalog(archive).flatMap(({ path }) => readdirSync(path).map(name => join(path, name)))
  return new Map(paths.map(path => [path, createHash('sha1').update(readFileSync(path)).digest('hex')]))
}

/** @param at from the end, if negative */
export function flipByte(path: string, at: number): void {
  const bytes = readFileSync(path)
  bytes[at < 0 ? bytes.length + at : at] ^= 0x40
  writeFileSync(path, bytes)
}

/** The time that an error names as the last reachable one. */
export async function lastReachable(failing: Promise<unknown>): Promise<number> {
  const message = await failing.then(
    () => 'it succeeded',
    (error: Error) => error.message,
  )
  const named = /The last reachable time is \S+ \((\d+)\)/.exec(message)
  if (named === null) throw new Error(`no last reachable time: ${message}`)
  return Number(named[1])
}

/** The process that writes the archive of the server with this id. */
export function writerOf(pid: number): number {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1').trim().split(' ')
  const writers = children.filter(child => readFileSync(`/proc/${child}/cmdline`, 'latin1').includes('writer-main'))
  if (writers.length !== 1) throw new Error(`process ${pid} has ${writers.length} writers`)
  return Number(writers[0])
}
