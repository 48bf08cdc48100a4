// Checks on every request: where it comes from, and whether there is memory for it.

import { isIP } from 'node:net'
import { hostname } from 'node:os'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { parseBindAddress } from '../../net/bind-address.js'
import { HttpError } from '../http-error.js'
import type { ListenSettings } from '../messages.js'

export const BODY_BYTES_MAX = 1 << 20
/** Of request bodies in progress, and again of replies that clients have not read yet. */
const BUFFERED_BYTES_MAX = 8 << 20
/** Smaller bodies are bounded by the number of connections. */
const SMALL_BYTES = 16 * 1024
const HOST = /^(?:\[([\da-f:.]+)\]|([\w.-]+?)\.?)(?::\d+)?$/

/** The Host check stops DNS rebinding, which needs a name, and the Origin check requests from other sites' pages. */
export function checkOrigins(app: FastifyInstance, { bind, allowedHosts }: ListenSettings): void {
  const names = ['localhost', hostname(), ...allowedHosts, ...bind.map(word => parseBindAddress(word).host)]
  const allowed = new Set(names.map(name => name.toLowerCase()))
  app.addHook('onRequest', async ({ headers, routeOptions }: FastifyRequest) => {
    const host = headers.host?.toLowerCase() ?? ''
    const match = HOST.exec(host)
    const name = match?.[1] ?? match?.[2] ?? ''
    // Browsers always send Host; health checks over HTTP/1.0 may not.
    if (headers.host !== undefined && isIP(name) === 0 && !allowed.has(name) && !allowed.has('*')) {
      throw new HttpError('forbidden', 'This host name is not in http-allowed-hosts.')
    }
    // Either scheme, since a proxy may terminate TLS.
    const isOwn = [undefined, `http://${host}`, `https://${host}`].includes(headers.origin)
    const isCrossSite = String(headers['sec-fetch-site']).endsWith('-site') && routeOptions.url?.startsWith('/api/')
    if (!isOwn || isCrossSite) throw new HttpError('forbidden', 'Requests from other origins are refused.')
  })
}

export function limitBuffers(app: FastifyInstance): void {
  const [reserveRequest, reserveReply] = [bufferPool(), bufferPool()]
  app.addHook('onRequest', async ({ method, headers }, reply) => {
    if (method === 'POST')
      reserveRequest(reply, Math.min(Number(headers['content-length'] ?? Infinity), BODY_BYTES_MAX))
  })
  app.addHook('onSend', async (_request, reply, payload) => {
    if (typeof payload === 'string' && reply.statusCode === 200) reserveReply(reply, payload.length)
  })
}

/** Returns a function that holds bytes until a reply is sent or its connection is gone. */
function bufferPool(): (reply: FastifyReply, bytes: number) => void {
  const held = new Map<FastifyReply, number>()
  return (reply, bytes) => {
    if (bytes <= SMALL_BYTES || reply.request.socket.destroyed) return
    let total = 0
    for (const [other, otherBytes] of held) {
      // A pipelined reply gets no 'close' event if the connection ends before its turn.
      if (other.request.socket.destroyed) held.delete(other)
      else total += otherBytes
    }
    if (total >= BUFFERED_BYTES_MAX) throw new HttpError('unavailable', 'Too many large requests are in progress.')
    held.set(reply, bytes)
    reply.raw.once('close', () => held.delete(reply))
  }
}
