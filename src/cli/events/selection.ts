// Which streams `read` and `erase` work on: the named ones, or those under a prefix on all primaries.

import type { Cluster } from 'ioredis'
import { primariesOf } from 'millrace-client/internal'
import type { Connection } from 'millrace-client/internal'
import { hashSlotOfBytes } from 'millrace-shared/hash-slot'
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

/** The keys of a slot that moves meanwhile may be missed, so they are listed again. @throws UsageError */
async function* streamsUnder(server: Server, prefix: string): AsyncGenerator<string[]> {
  const { connection, target } = server
  const findPrimaries = (): Promise<Connection[]> =>
    primariesOf(connection).catch((error: Error) => {
      if (!(error instanceof UsageError)) throw error
      throw new UsageError(`${target.label} is a node of a cluster whose other nodes cannot be reached from here.`)
    })
  const owners = (): string[] => Array.from((connection.client as Cluster).slots, nodes => nodes?.[0])
  const pattern = bytesOf(`${prefix.replace(/[\\*?[\]]/g, '\\$&')}*`)
  let primaries = await findPrimaries()
  if (!connection.isCluster) return yield* streamsOf(connection, pattern)
  for (let left: Set<number> | undefined; left?.size !== 0;) {
    const before = owners()
    const isLeft = (slot: number): boolean => left?.has(slot) !== false
    for (const node of primaries) {
      for await (const keys of streamsOf(node, pattern)) yield keys.filter(key => isLeft(slotOf(key)))
    }
    await Promise.all(primaries.map(checkNoKeysMove))
    primaries = await findPrimaries()
    left = new Set(owners().flatMap((owner, slot) => (owner !== before[slot] && isLeft(slot) ? slot : [])))
  }
}

/** Redis moves a slot key by key, before the slot changes its owner. @throws UsageError */
async function checkNoKeysMove(node: Connection): Promise<void> {
  const slot = /\[(\d+)->-/.exec(await node.text<string>('CLUSTER', 'NODES'))?.[1]
  if (slot === undefined) return
  throw new UsageError(`Slot ${slot} is being moved, so a list of the streams may be incomplete. Run this again later.`)
}

function slotOf(key: string): number {
  return hashSlotOfBytes(bytesOf(key), 0, key.length)
}

async function* streamsOf(node: Connection, pattern: Buffer): AsyncGenerator<string[]> {
  let cursor = '0'
  do {
    const words = [cursor, 'MATCH', pattern, 'COUNT', SCAN_COUNT, 'TYPE', 'stream']
    const [next, keys] = await node.send<[Buffer, Buffer[]]>('SCAN', words)
    cursor = next.toString()
    yield keys.map(key => key.toString('latin1'))
  } while (cursor !== '0')
}
