// What the handler of an authenticated request works with.

import type { Server } from '../../commands/table/server.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import type { HealthMonitor } from '../health/health-monitor.js'
import type { SizeScans } from '../health/size-scans.js'
import type { StreamReader, Task } from '../health/stream-reader.js'
import { HttpError } from '../http-error.js'
import type { Calls, Input, Output } from '../messages.js'
import type { HttpClient } from './http-client.js'
import type { Sampler } from './sampler.js'

export const PAGE_ITEMS = 50

export interface RequestContext {
  readonly server: Server
  readonly client: HttpClient
  readonly reader: StreamReader
  readonly monitor: HealthMonitor
  readonly sampler: Sampler
  readonly sizes: SizeScans
}

export type Handlers = {
  [Route in Exclude<keyof Calls, '/api/session' | '/api/login' | '/api/logout'>]: (
    ctx: RequestContext,
    input: Input<Route>,
  ) => Output<Route> | Promise<Output<Route>>
}

/** The caller has checked the user's access. @throws HttpError */
export async function readStream<T>(
  { reader }: RequestContext,
  db: number,
  key: string,
  use: (stream: StreamValue) => Task<T>,
): Promise<T> {
  return (await reader.run(reader.open(db, key, 'keep', use))) ?? notFound('stream')
}

export function notFound(what: string): never {
  throw new HttpError('not-found', `There is no such ${what}.`)
}

export function stuckMsOf({ server }: RequestContext): number {
  return server.config.values.httpStuckSeconds * 1000
}
