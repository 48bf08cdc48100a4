// The Fastify application: headers, routes, cookies and error replies.

import helmet from '@fastify/helmet'
import { fastify } from 'fastify'
import type { FastifyError, FastifyInstance, FastifyReply, FastifyRequest, RouteShorthandOptions } from 'fastify'
import { prometheusContentType } from '@prometheus-io/client'
import { printable } from '../../base/printable.js'
import type { ApiFailure, EntrySelection, SessionInfo } from '../api.js'
import { HttpError } from '../http-error.js'
import type { Calls, ListenSettings, Peer } from '../messages.js'
import { Downloads } from './download.js'
import { BODY_BYTES_MAX, checkOrigins, limitBuffers } from './guards.js'
import type { MainThread } from './main-thread.js'
import { renderMetrics } from './prometheus.js'
import { convertQuery, DOWNLOAD_SCHEMA, GET_SCHEMAS, inputError, METRICS_SCHEMA, POST_SCHEMAS } from './schemas.js'
import { serveConsole } from './static-files.js'

const STATUS: Record<ApiFailure['code'], number> = {
  'bad-request': 400,
  unauthorized: 401,
  forbidden: 403,
  'not-found': 404,
  refused: 409,
  moved: 421,
  internal: 500,
  unavailable: 503,
  'shard-down': 503,
}
const [SELF, NONE] = ["'self'", "'none'"]
const CONTENT_POLICY = {
  defaultSrc: [NONE],
  scriptSrc: [SELF],
  styleSrc: [SELF],
  connectSrc: [SELF],
  fontSrc: [SELF],
  imgSrc: [SELF, 'data:'],
  baseUri: [NONE],
  formAction: [SELF],
  frameAncestors: [NONE],
}

export async function createApp(main: MainThread, settings: ListenSettings): Promise<FastifyInstance> {
  const customOptions = { coerceTypes: false, removeAdditional: false }
  const app = fastify({
    bodyLimit: BODY_BYTES_MAX,
    pluginTimeout: 0,
    ajv: { customOptions },
    schemaErrorFormatter: inputError,
  })
  await app.register(helmet, {
    contentSecurityPolicy: { useDefaults: false, directives: CONTENT_POLICY },
    frameguard: { action: 'deny' },
    // It would apply to every port of the host.
    hsts: false,
  })
  // A page of another site can post text without a preflight.
  app.removeContentTypeParser('text/plain')
  app.addHook('onRequest', async (_request, reply) => void reply.header('cache-control', 'no-store'))
  checkOrigins(app, settings)
  limitBuffers(app)
  app.setErrorHandler((error: FastifyError, request, reply) => sendFailure(main, error, request, reply))
  app.setNotFoundHandler(() => Promise.reject(new HttpError('not-found', 'There is no such page.')))
  addRoutes(app, main, settings)
  serveConsole(app)
  await app.ready()
  return app
}

function addRoutes(app: FastifyInstance, main: MainThread, { port, tls }: ListenSettings): void {
  // Browsers share cookies between the ports of a host.
  const cookie = `millrace-${port}`
  const cookiePattern = new RegExp(`(?:^|; *)${cookie}=(\\w+)`)
  const downloads = new Downloads(main)
  const handle = async (request: FastifyRequest, reply: FastifyReply): Promise<unknown> => {
    const route = request.routeOptions.url as keyof Calls
    const peer = peerOf(request, cookiePattern)
    const input = request.method === 'POST' ? request.body : request.query
    const isSecure = tls !== undefined || request.headers.origin?.startsWith('https:')
    const setCookie = (value: string): void =>
      void reply.header(
        'set-cookie',
        `${cookie}=${value}; Path=/; HttpOnly; SameSite=Strict${isSecure ? '; Secure' : ''}`,
      )
    if (route === '/api/download') return downloads.send(reply, peer, input as EntrySelection)
    if (route === '/metrics') {
      const text = await renderMetrics(await main.call(route, peer, input))
      return reply.type(prometheusContentType).send(text)
    }
    if (route === '/api/login') {
      const { token, session } = await main.call(route, peer, input)
      setCookie(token)
      return session
    }
    const output = await main.call(route, peer, input)
    if (peer.token !== undefined && (output as Partial<SessionInfo>).loggedIn === false) setCookie('; Max-Age=0')
    return output
  }
  const getSchemas = { ...GET_SCHEMAS, '/metrics': METRICS_SCHEMA, '/api/download': DOWNLOAD_SCHEMA }
  for (const [route, querystring] of Object.entries(getSchemas)) {
    const options: RouteShorthandOptions = {
      // HEAD would read the whole range for nothing.
      exposeHeadRoute: route !== '/api/download',
      schema: { querystring },
      preValidation: async ({ query }) => convertQuery(query as Record<string, unknown>, querystring),
    }
    app.get(route, options, handle)
  }
  for (const [route, body] of Object.entries(POST_SCHEMAS)) app.post(route, { schema: { body } }, handle)
  app.get('/healthz', () => main.health())
  app.get('/readyz', async (_request, reply) => {
    const health = await main.health()
    return reply.code(health.state === 'ready' ? 200 : 503).send(health)
  })
}

function peerOf({ socket, headers, routeOptions }: FastifyRequest, cookiePattern: RegExp): Peer {
  const peer = { ip: socket.remoteAddress ?? '', port: socket.remotePort ?? 0 }
  const token = cookiePattern.exec(headers.cookie ?? '')?.[1]
  const encoded = /^Basic +(.*)/i.exec(headers.authorization ?? '')?.[1]
  // A browser keeps sending what was once typed for /metrics, which must not override a console login.
  if ((token !== undefined && routeOptions.url !== '/metrics') || encoded === undefined) return { ...peer, token }
  const [user, ...rest] = Buffer.from(encoded, 'base64').toString('latin1').split(':')
  return { ...peer, basic: { user, password: rest.join(':') } }
}

function sendFailure(
  main: MainThread,
  error: Error & { statusCode?: number },
  request: FastifyRequest,
  reply: FastifyReply,
): void {
  const status = error instanceof HttpError ? STATUS[error.code] : (error.statusCode ?? 500)
  const code = error instanceof HttpError ? error.code : status < 500 ? 'bad-request' : 'internal'
  if (status >= 500 && !(error instanceof HttpError)) main.post({ kind: 'log', message: `HTTP: ${error.stack}` })
  // Elsewhere the browser's own dialog would cover the login form.
  if (status === 401 && request.routeOptions.url === '/metrics') {
    reply.header('www-authenticate', 'Basic realm="Millrace", charset="UTF-8"')
  }
  reply
    .code(status)
    .type('application/json')
    .send({ code, message: printable(error.message) } satisfies ApiFailure)
}
