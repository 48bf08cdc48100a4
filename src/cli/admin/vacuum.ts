// `millrace vacuum`: runs VACUUM on one server, or on every node of a cluster in turn, and shows its progress.

import { setTimeout as sleep } from 'node:timers/promises'
import { UsageError } from '../../base/errors.js'
import { printable } from '../../base/printable.js'
import type { ToolOutput } from '../../base/tool.js'
import { AFTER_VACUUM } from '../../storage/disk/copy-on-write.js'
import { barOf } from './progress.js'
import { tool } from './tool-arguments.js'
import { CONNECTION_OPTIONS, connectTool, serverTarget } from './tool-connection.js'
import type { ServerTarget } from './tool-connection.js'
import { fieldsOf } from './verify-pair.js'
import type { Reply } from './verify-pair.js'

const POLL_MS = 250

export const vacuumTool = tool('vacuum', {
  summary: 'Erases removed keys and values from the files of a running server.',
  '[url]': 'redis[s]://[[user]:password@]host[:port]',
  '--cluster': 'covers every primary and replica of its cluster',
  ...CONNECTION_OPTIONS,
}).action(async ([url], flags, output) => {
  await vacuumServers(serverTarget({ ...flags, url: url ?? flags.url }), flags.cluster === true, output)
})

/** @throws UsageError if removed data may remain */
export async function vacuumServers(target: ServerTarget, wholeCluster: boolean, output: ToolOutput): Promise<void> {
  const nodes = wholeCluster ? await nodesOf(target) : [target]
  const failed: string[] = []
  for (const node of nodes) {
    try {
      output.out(`${node.label}: ${await vacuum(node, output)}\n`)
    } catch (error) {
      const message = error instanceof UsageError ? error.message : `${node.label}: ${(error as Error).message}`
      if (nodes.length === 1) throw new UsageError(message)
      output.err(`${message}\n`)
      failed.push(node.label)
    }
  }
  if (failed.length > 0) throw new UsageError(`Removed data may remain on ${failed.join(', ')}.`)
}

/** The primaries come first, because their VACUUM waits until their replicas have the deletions. */
async function nodesOf(target: ServerTarget): Promise<ServerTarget[]> {
  using client = await connectTool(target)
  try {
    const shards = ((await client.call('CLUSTER', 'SHARDS')) as Reply[]).map(fieldsOf)
    const nodes = shards.flatMap(shard => (shard.nodes as Reply[]).map(fieldsOf))
    return nodes
      .sort((a, b) => Number(b.role === 'master') - Number(a.role === 'master'))
      .map(node => {
        const host = String((node.endpoint === '?' ? '' : node.endpoint) || node.ip || target.host)
        const port = Number(node[target.tls === undefined ? 'port' : 'tls-port'] ?? 0)
        return { ...target, label: `${host}:${port}`, host, port, path: undefined }
      })
  } catch (error) {
    throw new UsageError(`${target.label}: ${(error as Error).message}`)
  }
}

/** Resolves with the outcome, in words. */
async function vacuum(node: ServerTarget, output: ToolOutput): Promise<string> {
  using caller = await connectTool(node)
  using watcher = await connectTool(node)
  let shown = ''
  // A terminal gets one line that is redrawn. Anything else gets a line whenever the bar changes.
  const show = (percent: number, waitsFor: string): void => {
    const cells = barOf(percent)
    const line = printable(`${node.label} ${cells} ${percent} %${waitsFor && `, waiting for ${waitsFor}`}`)
    if (process.stderr.isTTY) process.stderr.write(`\r\x1b[K${line}`)
    else if (cells + waitsFor !== shown) output.err(`${line}\n`)
    shown = cells + waitsFor
  }
  try {
    // The user may have no right to INFO, and then sees no progress.
    const info = (section: string): Promise<string> => watcher.info(section).catch(() => '')
    const isCutOff = (await info('replication')).includes('master_link_status:down')
    const ended = caller.call('VACUUM').then(() => true)
    while (!(await Promise.race([ended, sleep(POLL_MS, false, { ref: false })]))) {
      const text = await info('storage')
      const field = (name: string): string => new RegExp(`^vacuum_${name}:(.*)`, 'm').exec(text)?.[1] ?? ''
      if (field('in_progress') === '1') show(Number(field('progress_percent')), field('waits_for'))
    }
    show(100, '')
    if (isCutOff) throw new Error('this replica had no link to its primary, so it may lack deletions')
    const copies = /^vacuum_last_copy_on_write:(\d)/m.exec(await info('storage'))?.[1]
    if (copies === '0') return 'done'
    const finding =
      copies === '1'
        ? 'its file system copies on write.'
        : 'INFO does not tell whether its file system copies on write. If it does:'
    return `done, but ${finding} ${AFTER_VACUUM}`
  } finally {
    if (process.stderr.isTTY && shown !== '') process.stderr.write('\n')
  }
}
