// An application's use of the libraries with each kind of client. It is only compiled, by client-types.test.ts.

import * as v6 from 'ioredis'
import type * as v5 from 'ioredis5'
import { redisMailbox, StreamDispatchLog, streamsMailbox } from '../../src/mailbox/index.js'
import { RedisBackend } from '../../src/queue/index.js'
import { listDeadLetters, RedisAuthority, Worker } from '../../src/worker/index.js'

const withResp3Mapping = () => new v6.Redis({ replyMapping: 'resp3', lazyConnect: true })
type Client = v5.Redis | v5.Cluster | v6.Redis | v6.Cluster | ReturnType<typeof withResp3Mapping>
type Target = Client | v5.RedisOptions | v6.RedisOptions

export function use(client: Client, target: Target, settings: Parameters<typeof streamsMailbox>[1]): unknown[] {
  const authority = new RedisAuthority(client, 'jobs')
  return [
    new RedisBackend(target),
    new RedisBackend({ name: 'primary', sentinels: [{ host: '127.0.0.1' }] }),
    Worker.start({ redis: target, stream: 's', group: 'g', authority, handler: async () => undefined }),
    listDeadLetters(client, 's:dead'),
    streamsMailbox(client, settings),
    redisMailbox(client, settings),
    new StreamDispatchLog(client),
    // @ts-expect-error a promise is not a client
    new RedisBackend(Promise.resolve(client)),
    // @ts-expect-error options are not a client
    new RedisAuthority({ host: '127.0.0.1' }, 'jobs'),
  ]
}
