// The etcd operations that the cluster uses. The gateway encodes bytes as base64 and 64-bit numbers as strings, and
// omits fields that are false, zero or empty.

import { Gateway } from './gateway.js'

export interface KeyValue {
  readonly key: string
  readonly value: string
  /** Of the last change. */
  readonly revision: number
}

export interface Write {
  readonly key: string
  /** Undefined deletes the key. */
  readonly value: string | undefined
  readonly lease?: string
}

interface RangeReply {
  readonly header: { readonly revision: string }
  readonly count?: string
  readonly kvs?: readonly { key: string; value?: string; mod_revision: string }[]
}

/** Bounds the life of a watch whose connection has silently died. */
const WATCH_MS = 60_000

const encode = (text: string): string => Buffer.from(text).toString('base64')
const decode = (base64 = ''): string => Buffer.from(base64, 'base64').toString()

function prefixRange(prefix: string): { key: string; range_end: string } {
  const end = Buffer.from(prefix)
  end[end.length - 1]++
  return { key: encode(prefix), range_end: end.toString('base64') }
}

export interface Range {
  readonly revision: number
  /** All keys with the prefix, changed or not. */
  readonly count: number
  readonly changed: readonly KeyValue[]
}

/** Methods reject with EtcdError. */
export class EtcdClient extends Gateway {
  /** A linearizable read of the keys that changed after revision `since`. `count` includes the others. */
  async range(prefix: string, since = 0): Promise<Range> {
    const request = { ...prefixRange(prefix), min_mod_revision: String(since + 1) }
    const { header, count = 0, kvs = [] } = await this.call<RangeReply>('kv/range', request, true)
    const changed = kvs.map(kv => ({ key: decode(kv.key), value: decode(kv.value), revision: Number(kv.mod_revision) }))
    return { revision: Number(header.revision), count: Number(count), changed }
  }

  /** The revision of all of etcd, by a linearizable read of one key. */
  async revision(key: string): Promise<number> {
    const { header } = await this.call<RangeReply>('kv/range', { key: encode(key), count_only: true }, true)
    return Number(header.revision)
  }

  /** Writes if each key has the expected revision, 0 for absent. After a rejection it may still commit, at any time. */
  async transact(expected: readonly Omit<KeyValue, 'value'>[], writes: readonly Write[]): Promise<boolean> {
    const compare = expected.map(({ key, revision }) => ({
      key: encode(key),
      target: 'MOD',
      result: 'EQUAL',
      mod_revision: String(revision),
    }))
    const success = writes.map(({ key, value, lease }) =>
      value === undefined
        ? { request_delete_range: { key: encode(key) } }
        : { request_put: { key: encode(key), value: encode(value), lease } },
    )
    return (await this.call<{ succeeded?: true }>('kv/txn', { compare, success }, false)).succeeded === true
  }

  async grantLease(seconds: number): Promise<string> {
    return (await this.call<{ ID: string }>('lease/grant', { TTL: String(seconds) }, true)).ID
  }

  /** False when the lease has expired. True does not prove that etcd has a quorum. */
  async renewLease(lease: string): Promise<boolean> {
    const { result } = await this.call<{ result: { TTL?: string } }>('lease/keepalive', { ID: lease }, true)
    return Number(result.TTL) > 0
  }

  async revokeLease(lease: string): Promise<void> {
    await this.call('lease/revoke', { ID: lease }, false)
  }

  /**
   * Calls `changed` once the watch is established and whenever keys may have changed, until the watch ends. It starts
   * at the current revision, so it needs no history that could have been compacted.
   */
  async watch(prefix: string, changed: () => void): Promise<void> {
    const stream = await this.stream('watch', { create_request: prefixRange(prefix) }, WATCH_MS)
    for await (const chunk of stream) {
      if (/"(canceled|error)":/.test(String(chunk))) return
      changed()
    }
  }
}
