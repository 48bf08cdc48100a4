// A long log of events: it is added, and then replayed, searched and read at random places, each with a cold cache.

import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import net from 'node:net'
import { Client } from '../harness/client.js'
import { DISTINCT_BYTES, event, EVENT_ID } from '../harness/events.js'
import type { Figures } from '../harness/figures.js'
import { check, metered, payload, withProbe } from '../harness/load-generator.js'
import type { Context } from '../harness/load-generator.js'
import { fromEmpty, inPasses } from '../harness/passes.js'
import type { Peer } from '../harness/peer.js'

export interface LogShape {
  readonly entryBytes: number
  readonly streams: number
  readonly bytes: number
  /** Its entries do not compress. */
  readonly isRandom?: boolean
  /** Millrace stores it with COMPRESSION ZSTD. The peers keep their settings. */
  readonly isZstd?: boolean
}

interface Exchange {
  readonly request: Buffer
  readonly replyBytes: number
}

const MIB = 2 ** 20
const WRITERS = 2
const READERS = 4
const BATCH = { entries: 200, bytes: MIB / 4 }
const RANGE = { entries: 1000, bytes: MIB }
const SEEK = { entries: 10, bytes: MIB / 16 }
/** Seeks read at most this share of the log, so that most are cold. */
const SEEK_SHARE = 1 / 10
const SEEKS_MAX = 20_000
/** Point reads lie so far apart that no two share a page. */
const POINT_READS = { readers: 64, bytesApart: MIB / 16 }

const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`
const command = (words: readonly string[], more = 0): string => `*${words.length + more}\r\n${words.map(bulk).join('')}`

/** Replies are counted and not parsed, because a parser would be slower than the servers. */
async function exchangeAll(peer: Peer, next: () => Exchange | undefined): Promise<void> {
  const socket = net.connect({ port: peer.port, host: '127.0.0.1', noDelay: true })
  await once(socket, 'connect')
  await new Promise<void>((resolve, reject) => {
    let [expected, received] = [0, 0]
    const send = (): void => {
      const exchange = next()
      if (exchange === undefined) return resolve()
      ;[expected, received] = [exchange.replyBytes, 0]
      socket.write(exchange.request)
    }
    socket.on('error', reject).on('close', () => reject(new Error('the server closed the connection')))
    socket.on('data', (chunk: Buffer) => {
      if (received === 0 && chunk.toString('latin1', 0, 1) === '-') reject(new Error(chunk.toString('latin1', 1, 200)))
      else if ((received += chunk.length) === expected) send()
      else if (received > expected) reject(new Error(`a reply has ${received} bytes, expected ${expected}`))
    })
    send()
  }).finally(() => socket.destroy())
}

/** The entries of each stream. */
const lengthOf = ({ bytes, entryBytes, streams }: LogShape, scale: number): number =>
  Math.ceil((bytes * scale) / entryBytes / streams)

/** The bytes of all values that are added. */
export const logBytesOf = (shape: LogShape, scale: number): number =>
  lengthOf(shape, scale) * shape.streams * shape.entryBytes

async function memoryBudgetOf({ name, port }: Peer): Promise<number> {
  if (name !== 'millrace') return NaN
  const info = await (await Client.connect(port)).call<string>('INFO', 'memory')
  return Number(/^memory_budget_effective:(\d+)/m.exec(info)?.[1])
}

class Log {
  readonly #context: Context
  readonly #shape: LogShape
  /** Of each stream. */
  readonly #length: number
  /** The ID of the first event, or as many bytes of a random entry, and how many entries have that text. */
  #sought = { text: '', entries: 0 }

  constructor(context: Context, shape: LogShape) {
    this.#context = context
    this.#length = lengthOf(shape, context.scale)
    this.#shape = shape
  }

  /** The streams take turns. Each writer has streams of its own, so that their IDs ascend. An operation is a MiB. */
  async add(): Promise<Figures> {
    const { entryBytes, streams, isRandom = false } = this.#shape
    const total = this.#length * streams
    const values = Array.from({ length: Math.min(Math.ceil(DISTINCT_BYTES / entryBytes), total) }, (_, i) =>
      Buffer.from(bulk(isRandom ? payload(i, entryBytes) : event(entryBytes))),
    )
    const text = values[0].subarray(values[0].indexOf('\n') + 1).toString('latin1', EVENT_ID.from, EVENT_ID.to)
    const copiesOf = (value: Buffer, i: number): number =>
      value.includes(text) ? Math.ceil((total - i) / values.length) : 0
    this.#sought = { text, entries: values.reduce((sum, value, i) => sum + copiesOf(value, i), 0) }
    const batchOf = (i: number) => (): Exchange | undefined => {
      const parts: Buffer[] = []
      let replyBytes = 0
      for (let left = this.#entriesIn(BATCH); left > 0 && i < total; left--, i += WRITERS) {
        const id = `${Math.floor(i / streams) + 1}-0`
        parts.push(Buffer.from(command(['XADD', `log:${i % streams}`, id, 'event'], 1)), values[i % values.length])
        replyBytes += bulk(id).length
      }
      return parts.length === 0 ? undefined : { request: Buffer.concat(parts), replyBytes }
    }
    const { peer } = this.#context
    const write = () => Promise.all(Array.from({ length: WRITERS }, (_, i) => exchangeAll(peer, batchOf(i))))
    return metered(peer, total, () => write().then(() => (total * entryBytes) / MIB))
  }

  replay(): Promise<Figures> {
    const [{ streams }, count] = [this.#shape, this.#entriesIn(RANGE)]
    return this.#read(Math.ceil(this.#length / count) * streams, count, i => Math.floor(i / streams) * count)
  }

  /** An operation is a MiB of entries. */
  async search(): Promise<Figures> {
    const [{ peer }, { entryBytes, streams }] = [this.#context, this.#shape]
    let [started, found] = [0, 0]
    const searchStreams = async (): Promise<void> => {
      const client = await Client.connect(peer.port)
      while (started < streams) {
        const key = `log:${started++}`
        for (let from: string | null = '-'; from !== null;) {
          const reply: [string | null, unknown[]] = await client.call(
            'XSCAN',
            key,
            from,
            '+',
            'CONTAINS',
            this.#sought.text,
          )
          from = reply[0]
          found += reply[1].length
        }
      }
      client.close()
    }
    const mib = (this.#length * streams * entryBytes) / MIB
    const search = (): Promise<number> => Promise.all(Array.from({ length: READERS }, searchStreams)).then(() => mib)
    const figures = await withProbe(this.#context, () => metered(peer, mib, search))
    check('the number of entries found', found, this.#sought.entries)
    return figures
  }

  seek(): Promise<Figures> {
    const count = this.#entriesIn(SEEK)
    const seeks = Math.min(Math.ceil((this.#length * this.#shape.streams * SEEK_SHARE) / count), SEEKS_MAX)
    return this.#read(seeks, count, () => randomInt(Math.max(this.#length - count, 1)))
  }

  /** Reads single entries in a scattered order. */
  readPoints(): Promise<Figures> {
    const { entryBytes, streams } = this.#shape
    const step = Math.ceil(POINT_READS.bytesApart / entryBytes)
    const offset = randomInt(Math.min(step, this.#length))
    const ranks = Array.from({ length: Math.ceil((this.#length - offset) / step) }, (_, i) => ({
      rank: offset + i * step,
      key: Math.random(),
    })).sort((a, b) => a.key - b.key)
    return this.#read(ranks.length * streams, 1, i => ranks[Math.floor(i / streams)].rank, POINT_READS.readers)
  }

  #entriesIn(limit: { entries: number; bytes: number }): number {
    return Math.max(Math.min(limit.entries, Math.floor(limit.bytes / this.#shape.entryBytes)), 1)
  }

  /** An operation is a MiB of entries. @param rankOf where a range begins */
  async #read(ranges: number, count: number, rankOf: (range: number) => number, readers = READERS): Promise<Figures> {
    const [{ peer }, { entryBytes, streams }] = [this.#context, this.#shape]
    const bytesBesideId = '*2\r\n'.length + command(['event', 'x'.repeat(entryBytes)]).length
    let [started, entries] = [0, 0]
    const next = (): Exchange | undefined => {
      if (started === ranges) return undefined
      const from = rankOf(started)
      const to = Math.min(from + count, this.#length)
      const request = command(['XRANGE', `log:${started++ % streams}`, `${from + 1}-0`, '+', 'COUNT', String(count)])
      let replyBytes = `*${to - from}\r\n`.length
      for (let rank = from; rank < to; rank++) replyBytes += bulk(`${rank + 1}-0`).length + bytesBesideId
      entries += to - from
      return { request: Buffer.from(request), replyBytes }
    }
    const readBefore = peer.readBytes()
    const read = () => Promise.all(Array.from({ length: readers }, () => exchangeAll(peer, next)))
    const figures = await withProbe(this.#context, () =>
      metered(peer, ranges, () => read().then(() => (entries * entryBytes) / MIB)),
    )
    return { ...figures, readBytesPerS: ((peer.readBytes() - readBefore) * figures.perS) / figures.operations }
  }
}

/** Returns the bytes that the stopped server's files take. */
async function restartCold(peer: Peer): Promise<number> {
  await peer.stopCold()
  const diskBytes = peer.diskBytes()
  await peer.start()
  return diskBytes
}

/** Redis and Valkey have loaded everything into memory. */
const isOnDisk = ({ name }: Peer): boolean => name === 'millrace' || name === 'kvrocks'

/** The server has just started, and each later pass begins with cold caches too. */
function inColdPasses({ peer, scale }: Context, read: () => Promise<Figures>): Promise<Figures> {
  return inPasses(scale, async isRepeat => {
    if (isRepeat && isOnDisk(peer)) await peer.dropCaches()
    const [figures, peakBytes] = await peer.withPeakMemory(read)
    return { ...figures, peakBytes }
  })
}

export async function measurePointReads(context: Context, shape: LogShape): Promise<Figures> {
  const log = new Log(context, shape)
  await log.add()
  await restartCold(context.peer)
  const { cpuUs, steadyCpuUs } = await inColdPasses(context, () => log.readPoints())
  const readsPerMib = MIB / shape.entryBytes
  return { freshPerCpuS: (1e6 * readsPerMib) / cpuUs, steadyPerCpuS: (1e6 * readsPerMib) / steadyCpuUs }
}

export async function measureLog(context: Context, shape: LogShape): Promise<Figures> {
  const { peer, scale } = context
  const log = new Log(context, shape)
  const emptyRamBytes = peer.rssAnonBytes()
  if (shape.isZstd === true && peer.name === 'millrace') await peer.call('XPREFIXSET', 'log:', 'COMPRESSION', 'ZSTD')
  let reads: Figures = {}
  const add = await fromEmpty(context, async ({ isRepeat }) => {
    const figures = await log.add()
    // The disk space is that of a server that has held nothing else.
    if (isRepeat !== true) reads = await measureReads(context, log)
    return figures
  })
  return {
    ...reads,
    addMibPerS: add.steadyPerS,
    freshAddMibPerS: add.perS,
    logBytes: logBytesOf(shape, scale),
    diskPerByte: reads.diskBytes / logBytesOf(shape, scale),
    emptyRamBytes,
    budgetBytes: await memoryBudgetOf(peer),
  }
}

async function measureReads(context: Context, log: Log): Promise<Figures> {
  const { peer } = context
  const diskBytes = await restartCold(peer)
  const replay = await inColdPasses(context, () => log.replay())
  // The other servers cannot search, so their client would have to replay the log.
  const search =
    peer.name === 'millrace' ? await restartCold(peer).then(() => inColdPasses(context, () => log.search())) : replay
  if (isOnDisk(peer)) await restartCold(peer)
  const seek = await inColdPasses(context, () => log.seek())
  return {
    replayMibPerS: replay.steadyPerS,
    freshReplayMibPerS: replay.perS,
    replayP99Ms: replay.p99Ms,
    readBytesPerS: isOnDisk(peer) ? (replay.readBytesPerS * replay.steadyPerS) / replay.perS : NaN,
    searchMibPerS: search.steadyPerS,
    freshSearchMibPerS: search.perS,
    searchP99Ms: search.p99Ms,
    searchCpuUsPerMib: search.steadyCpuUs,
    seekMibPerS: seek.steadyPerS,
    freshSeekMibPerS: seek.perS,
    seekP99Ms: seek.p99Ms,
    diskBytes,
    replayRamMb: replay.peakBytes / 1e6,
  }
}
