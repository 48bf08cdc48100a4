// The main thread's part of a download: one XSCAN for each call, so that each is authenticated and routed anew.

import { formatId } from '../../base/stream-id.js'
import { buffersFit } from '../../base/working-memory.js'
import { LONG_REPLY_BYTES } from '../../commands/shared/long-reply.js'
import { stepwise } from '../health/stream-reader.js'
import { HttpError } from '../http-error.js'
import type { DownloadPiece, DownloadStep } from '../messages.js'
import { fromName } from '../names.js'
import { notFound, readStream } from './context.js'
import type { Handlers, RequestContext } from './context.js'
import type { Command } from './http-client.js'
import { lower } from './positions.js'
import { conditionsOf, rangeOf } from './selection.js'

/** XSCAN ends a reply by its size too, so a piece is large only if one entry is. */
const PIECE_ENTRIES = 4096
const ENTRY_BYTES_MAX = 16 << 20
/** The memory that a reply may take on its way, as a multiple of its size: JSON has six bytes for a control byte. */
const COPIES = 8

/** The range ends at the stream's present last ID, or a download could chase the producers for ever. */
function endsOf(ctx: RequestContext, key: string, input: DownloadStep): Promise<DownloadPiece['ends']> {
  const { first, last } = rangeOf(input)
  ctx.client.require(input.db, ['XSCAN', key, '-', '+'])
  return readStream(ctx, input.db, key, stream =>
    stepwise(stream, () => [formatId(first), formatId(lower(last, stream.lastId))] as const),
  )
}

export const downloadHandlers = {
  async '/api/download'(ctx, input) {
    const [db, key] = [input.db, fromName(input.stream)]
    const ends = input.ends ?? (await endsOf(ctx, key, input))
    const scan: Command = ['XSCAN', key, ...ends, 'COUNT', PIECE_ENTRIES, ...conditionsOf(input)]
    const reply = await ctx.client.runEncoded(db, scan, ENTRY_BYTES_MAX + 2 * LONG_REPLY_BYTES)
    if (reply === undefined) {
      throw new HttpError(
        'refused',
        `An entry from ${ends[0]} on exceeds ${ENTRY_BYTES_MAX >> 20} MiB. Use millrace read.`,
      )
    }
    // XSCAN answers for a missing key as it does at the end of the range.
    if (ctx.reader.find(db, key) === undefined) {
      // The key may only have moved, or be loading.
      ctx.client.require(db, scan)
      notFound('stream')
    }
    if (!buffersFit(COPIES * reply.length)) throw new HttpError('unavailable', 'The server lacks memory.')
    return { reply, ends }
  },
} satisfies Partial<Handlers>
