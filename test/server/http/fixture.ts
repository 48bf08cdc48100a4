// A server with http-port, and a client for its routes.

import { spawnSync } from 'node:child_process'
import { request } from 'node:http'
import type { IncomingHttpHeaders } from 'node:http'
import { request as secureRequest } from 'node:https'
import type { RequestOptions } from 'node:https'
import { text as readText } from 'node:stream/consumers'
import { Redis } from 'ioredis'
import type { GetRoutes, PostRoutes } from '../../../src/http/api.js'
import { reservePort } from '../../support/ports.js'
import { startServer } from '../../support/start-server.js'
import type { Teardown } from '../../support/temp-dir.js'
import { until } from '../../support/until.js'

export const NEEDS_PROMTOOL = { skip: spawnSync('promtool', ['--version']).status !== 0 && 'promtool is not installed' }

export class Http {
  constructor(
    readonly port: number,
    readonly headers: Record<string, string> = {},
    readonly tls?: RequestOptions,
  ) {}

  with(headers: Record<string, string>): Http {
    return new Http(this.port, { ...this.headers, ...headers }, this.tls)
  }

  basic(user: string, password: string): Http {
    return this.with({ authorization: `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}` })
  }

  async logIn(user: string, password: string): Promise<Http> {
    const { headers } = await this.send('/api/login', { user, password })
    return this.with({ cookie: headers['set-cookie']![0].split(';')[0] })
  }

  /** With a body it is a POST. */
  send(path: string, body?: object | string): Promise<{ status: number; headers: IncomingHttpHeaders; text: string }> {
    const headers = { 'content-type': 'application/json', ...this.headers }
    const method = body === undefined ? 'GET' : 'POST'
    const options = { host: '127.0.0.1', port: this.port, path, method, headers, agent: false, ...this.tls }
    return new Promise((resolve, reject) => {
      const sent = (this.tls ? secureRequest : request)(options, reply => {
        readText(reply).then(text => resolve({ status: reply.statusCode!, headers: reply.headers, text }), reject)
      })
      sent.on('error', reject).end(typeof body === 'object' ? JSON.stringify(body) : body)
    })
  }

  async status(path: string, body?: object | string): Promise<number> {
    return (await this.send(path, body)).status
  }

  async text(path: string, body?: object): Promise<string> {
    const { status, text } = await this.send(path, body)
    if (status !== 200) throw new Error(`${status} ${text}`)
    return text
  }

  async get<R extends keyof GetRoutes>(route: R, input?: GetRoutes[R]['input']): Promise<GetRoutes[R]['output']> {
    return JSON.parse(await this.text(`${route}?${new URLSearchParams(input as Record<string, string>)}`))
  }

  async post<R extends keyof PostRoutes>(route: R, input: PostRoutes[R]['input']): Promise<PostRoutes[R]['output']> {
    return JSON.parse(await this.text(route, input))
  }

  /** Waits for the state, and returns the status of /readyz. */
  reaches(state: string): Promise<number> {
    return until(async () => {
      const { status, text } = await this.send('/readyz')
      return JSON.parse(text).state === state && status
    })
  }
}

export { until as eventually }

/** Tries again if another process takes the port first. */
export async function onFreePort<T>(start: (port: number) => Promise<T>): Promise<[T, Http]> {
  for (;;) {
    const port = await reservePort()
    try {
      return [await start(port), new Http(port)]
    } catch (error) {
      if (!String(error).includes('EADDRINUSE')) throw error
    }
  }
}

export async function startHttp(t: Teardown, args: readonly string[] = [], dir?: string) {
  const [server, http] = await onFreePort(port => startServer({ args: ['--http-port', String(port), ...args], dir }))
  const redis = new Redis(server.port, '127.0.0.1', { retryStrategy: null }).on('error', () => undefined)
  t.teardown(async () => {
    redis.disconnect()
    await server.stop()
  })
  return { server, http, redis, run: runnerOf(redis) }
}

/** The function runs commands whose arguments have no spaces, and returns the last reply. */
export function runnerOf(redis: Redis): (...lines: string[]) => Promise<unknown> {
  return async (...lines) => {
    const commands = lines.map(line => line.split(' '))
    return (await Promise.all(commands.map(([name, ...words]) => redis.call(name, words)))).at(-1)
  }
}

/** Undefined if the scrape has no such series. */
export function metric(scrape: string, series: string): number | undefined {
  const line = scrape.split('\n').find(each => each.startsWith(`millrace_${series} `))
  return line === undefined ? undefined : Number(line.split(' ').at(-1))
}
