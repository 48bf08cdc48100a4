// Which streams `read` and `erase` work on: the named ones, or those under a prefix on all primaries.

import type { Cluster } from 'ioredis'
import { primariesOf } from 'millrace-client/internal'
import { UsageError } from '../../base/errors.js'
import { quoted } from '../../integrity/finding-text.js'
import { bytesOf, keyOf } from './server.js'
import type { Server } from './server.js'

export const SELECTION_OPTIONS = {
  '[key...]': 'the streams',
  '--prefix <text>': 'every stream whose name begins with this, in place of keys',
}

const SCAN_COUNT = 1000

export class Selection {
  readonly keys: ReadonlySet<string>
  readonly prefix: string | undefined

  /** @throws UsageError */
  constructor(keys: readonly string[], prefix: string | undefined) {
    if (keys.length > 0 === (prefix !== undefined)) throw new UsageError('Name either streams or a --prefix.')
    this.keys = new Set(keys.map(keyOf))
    this.prefix = prefix === undefined ? undefined : keyOf(prefix)
  }

  has(key: string): boolean {
    return this.prefix === undefined ? this.keys.has(key) : key.startsWith(this.prefix)
  }

  /** Whether it may have a key that begins with `prefix`. */
  overlaps(prefix: string): boolean {
    if (this.prefix === undefined) return this.keys.values().some(key => key.startsWith(prefix))
    return prefix.startsWith(this.prefix) || this.prefix.startsWith(prefix)
  }

  /** The keys in lists of up to `size`. As with SCAN, a key may come twice. */
  async *lists(server: Server, size: number): AsyncGenerator<string[]> {
    let list: string[] = []
    for await (const keys of this.prefix === undefined ? [this.keys] : streamsUnder(server, this.prefix)) {
      for (const key of keys) {
        if (list.length === size) {
          yield list
          list = []
        }
        list.push(key)
      }
    }
    if (list.length > 0) yield list
  }

  async count(server: Server): Promise<number> {
    let count = 0
    for await (const list of this.lists(server, SCAN_COUNT)) count += list.length
    return count
  }

  /** Tells of a selection that has no stream. */
  get absence(): string {
    return `No stream begins with ${quoted(this.prefix!)}.`
  }
}

/** @throws UsageError if a slot has moved meanwhile, since its keys may have been missed */
export async function* streamsUnder(server: Server, prefix: string): AsyncGenerator<string[]> {
  const { connection, target } = server
  const owners = (): string =>
    connection.isCluster ? (connection.client as Cluster).slots.map(nodes => nodes[0]).join() : ''
  const primaries = await primariesOf(connection).catch((error: Error) => {
    if (!(error instanceof UsageError)) throw error
    throw new UsageError(`${target.label} is a node of a cluster whose other nodes cannot be reached from here.`)
  })
  const before = owners()
  const pattern = bytesOf(`${prefix.replace(/[\\*?[\]]/g, '\\$&')}*`)
  for (const node of primaries) {
    let cursor = '0'
    do {
      const words = [cursor, 'MATCH', pattern, 'COUNT', SCAN_COUNT, 'TYPE', 'stream']
      const [next, keys] = await node.send<[Buffer, Buffer[]]>('SCAN', words)
      cursor = next.toString()
      yield keys.map(key => key.toString('latin1'))
    } while (cursor !== '0')
  }
  if (connection.isCluster) await primariesOf(connection)
  if (owners() !== before) {
    throw new UsageError('Slots have moved while the streams were listed, so some may be missing. Run this again.')
  }
}
