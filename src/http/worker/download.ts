// Sends entries as JSON lines, as fast as the client takes them. A download holds one piece at a time.

import { once } from 'node:events'
import type { OutgoingHttpHeaders, ServerResponse } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import type { FastifyReply } from 'fastify'
import { jsonLines } from '../../base/json-lines.js'
import { printable } from '../../base/printable.js'
import { WireEntries } from '../../base/wire-entries.js'
import type { EntrySelection } from '../api.js'
import { HttpError } from '../http-error.js'
import type { DownloadStep, Peer } from '../messages.js'
import { fromName } from '../names.js'
import { parseReply } from '../replies.js'
import type { MainThread } from './main-thread.js'

const DOWNLOADS_MAX = 4
/** A download that has begun waits about ten seconds for a slot's move or a shard's restart. */
const RETRIES_MAX = 20
const RETRY_MS = 500
const [ARRAY] = Buffer.from('*')

interface Piece {
  readonly entries: WireEntries
  /** Those of the next step. Undefined after the last one. */
  readonly ends: DownloadStep['ends']
}

export class Downloads {
  readonly #main: MainThread
  #running = 0

  constructor(main: MainThread) {
    this.#main = main
  }

  /** @throws HttpError if it fails before the status has been sent */
  async send(reply: FastifyReply, peer: Peer, selection: EntrySelection): Promise<void> {
    if (this.#running === DOWNLOADS_MAX) {
      throw new HttpError('refused', `${DOWNLOADS_MAX} downloads are running. Try again when one has ended.`)
    }
    const { raw, request } = reply
    const { socket } = request
    const gone = new AbortController()
    const abort = (): void => gone.abort()
    // A pipelined reply gets no 'close' event of its own if the connection ends before its turn.
    socket.once('close', abort)
    this.#running++
    try {
      for await (const lines of this.#pieces(peer, selection, gone.signal)) {
        if (!raw.headersSent) begin(reply, selection)
        // A search may find nothing for longer than a connection may be idle.
        if (lines.length === 0) socket.setTimeout(socket.timeout ?? 0)
        else if (!raw.write(lines)) await once(raw, 'drain', { signal: gone.signal })
      }
      raw.end()
    } catch (error) {
      if (!raw.headersSent) throw error
      if (!gone.signal.aborted) this.#breakOff(raw, selection, error as Error)
    } finally {
      socket.off('close', abort)
      this.#running--
    }
  }

  /** A browser discards a reply without its end. A saved part ends in a line that is not JSON. */
  #breakOff(raw: ServerResponse, { stream }: EntrySelection, error: Error): void {
    const reason = printable(error.message)
    this.#main.post({ kind: 'log', message: `HTTP: a download of '${stream}' failed: ${reason}` })
    raw.write(`This download is incomplete: ${reason}\n`, () => raw.destroy())
  }

  async *#pieces(peer: Peer, selection: EntrySelection, signal: AbortSignal): AsyncGenerator<Buffer> {
    const stream = Buffer.from(fromName(selection.stream), 'latin1')
    let ends: DownloadStep['ends']
    do {
      const piece = await this.#read(peer, { ...selection, ends }, ends === undefined ? 0 : RETRIES_MAX, signal)
      yield jsonLines(stream, piece.entries)
      ends = piece.ends
    } while (ends !== undefined)
  }

  async #read(peer: Peer, step: DownloadStep, retries: number, signal: AbortSignal): Promise<Piece> {
    signal.throwIfAborted()
    try {
      const { reply, ends } = await this.#main.call('/api/download', peer, step)
      const bytes = Buffer.from(reply.buffer, reply.byteOffset, reply.length)
      // Anything else is a failure, which this throws.
      if (bytes[0] !== ARRAY) parseReply(bytes)
      const [next, entries] = WireEntries.ofScan(bytes)
      return { entries, ends: next === null ? undefined : [next.toString(), ends[1]] }
    } catch (error) {
      if (retries === 0 || !['unavailable', 'moved'].includes((error as HttpError).code)) throw error
      await sleep(RETRY_MS)
      return this.#read(peer, step, retries - 1, signal)
    }
  }
}

function begin(reply: FastifyReply, { stream }: EntrySelection): void {
  const name = stream.replace(/[^\w-]+/g, '_').slice(0, 100) || 'stream'
  reply.type('application/jsonl').header('content-disposition', `attachment; filename="${name}.jsonl"`).hijack()
  reply.raw.writeHead(200, reply.getHeaders() as OutgoingHttpHeaders).flushHeaders()
}
