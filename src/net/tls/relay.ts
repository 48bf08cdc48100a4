// Copies between a client's TLS socket and the socket pair that leads to the main thread. Each side is read only while
// the other accepts data, so back-pressure and half-close pass through and the buffers stay small.

import { writeSync } from 'node:fs'
import { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { hasCode } from '../../base/durable-file.js'

const readBuffer = Buffer.allocUnsafeSlow(64 * 1024)

/** Takes over `plaintextFd`. */
export function relay(client: TLSSocket, plaintextFd: number): void {
  // `onread` bypasses the stream's buffer, whose contents an error would discard.
  const callback = (length: number): boolean =>
    client.destroyed || client.write(Buffer.from(readBuffer.subarray(0, length)))
  const options = { fd: plaintextFd, allowHalfOpen: true, onread: { buffer: readBuffer, callback } }
  const server = new Socket(options)
  server.on('drain', () => client.resume())
  server.on('end', () => server.destroy())
  server.on('error', () => undefined)
  server.on('close', () => client.resume().destroySoon())

  client.allowHalfOpen = true
  client.on('data', (chunk: Buffer) => {
    if (server.destroyed) return
    const written = server.writableLength === 0 ? writeNow(plaintextFd, chunk) : 0
    if (written < chunk.length && !server.write(chunk.subarray(written))) client.pause()
  })
  client.on('drain', () => server.resume())
  client.on('end', () => server.end())
  client.on('close', () => {
    if (server.destroyed) return
    // The commands that have arrived still run, so they are passed on, and their replies are discarded.
    client.removeAllListeners('data')
    while (!server.writableEnded && client.readableLength > 0) {
      const rest = client.read() as Buffer | null
      if (rest === null) break
      server.write(rest)
    }
    server.resume().destroySoon()
  })
}

/** Drops input once the server has closed its end. A failed stream write would also lose the last, unread reply. */
function writeNow(fd: number, chunk: Buffer): number {
  try {
    return writeSync(fd, chunk)
  } catch (error) {
    return hasCode(error, 'EPIPE', 'ECONNRESET') ? chunk.length : 0
  }
}
