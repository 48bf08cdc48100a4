// Reads a stream in large pieces. Its own iterator gives one small chunk at a time, however many have arrived.

import type { Readable } from 'node:stream'

/** Each chunk below `bytes` is joined with all that has arrived behind it. It never waits for more. */
export async function* joinedChunks(stream: Readable, bytes: number): AsyncGenerator<Buffer, void, undefined> {
  for await (const first of stream as AsyncIterable<Buffer>) {
    const isSmall = first.length < bytes && stream.readableLength > 0
    yield isSmall ? Buffer.concat([first, stream.read(stream.readableLength) as Buffer]) : first
  }
}
