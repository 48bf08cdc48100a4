// The queue workload of delivery.ts, on Millrace and on NATS JetStream: messages at a fixed rate, each confirmed
// to the producer, and four workers that take up to 100 at a time and acknowledge them. Both keep 100,000 messages.

import { setTimeout as sleep } from 'node:timers/promises'
import { AckPolicy, jetstream, jetstreamManager, StorageType } from '@nats-io/jetstream'
import { connect, nanos } from '@nats-io/transport-node'
import { build } from 'hdr-histogram-js'
import { Redis } from 'ioredis'
import { NatsServer } from '../harness/nats.js'
import { Peer } from '../harness/peer.js'
import { cpuSecondsOf } from '../harness/processes.js'

const RATE = 10_000
const WORKERS = 4
const BATCH = 100
const BODY_BYTES = 300
const KEPT = 100_000
const ACK_WAIT_MS = 30_000
const MAX_DELIVER = 5
const TIMEOUT_MS = 120_000

export interface Broker {
  readonly pid: number
  publish(body: string): Promise<unknown>
  /** Runs one worker until stop(). */
  work(name: string, onMessage: (body: string) => void): Promise<void>
  unacknowledged(): Promise<number>
  stop(): Promise<void>
}

export const RETRY_POLICY = ['ACKWAIT', ACK_WAIT_MS, 'MAXDELIVER', MAX_DELIVER]

/** @param tenants with some, messages get a field `tenant` */
export async function millraceBroker(policy: readonly (string | number)[], tenants = 0): Promise<Broker> {
  const server = Peer.millrace()
  await server.start()
  const producer = new Redis(server.port, '127.0.0.1', { protocol: 2 })
  const clients = [producer]
  await producer.xgroup('CREATE', 'q', 'g', 0, 'MKSTREAM')
  if (policy.length > 0) await producer.call('XCFGSET', 'q', 'GROUP', 'g', ...policy)
  let sent = 0
  return {
    pid: server.pid,
    publish(body) {
      // One write for each burst, as the NATS client does by itself.
      producer.stream.cork()
      process.nextTick(() => producer.stream.uncork())
      const tenant = tenants === 0 ? [] : ['tenant', `t${(sent++ * 7919) % tenants}`]
      return producer.xadd('q', 'MAXLEN', '~', KEPT, '*', 'b', body, ...tenant)
    },
    async work(name, onMessage) {
      const client = producer.duplicate()
      clients.push(client)
      for (;;) {
        const reply = await client.xreadgroup('GROUP', 'g', name, 'COUNT', BATCH, 'BLOCK', 0, 'STREAMS', 'q', '>')
        const [[, entries]] = reply as [string, [string, string[]][]][]
        for (const [, fields] of entries) onMessage(fields[1])
        await client.call('XACK', ['q', 'g', ...entries.map(([id]) => id)])
      }
    },
    unacknowledged: async () => Number((await producer.xpending('q', 'g'))[0]),
    async stop() {
      for (const client of clients) client.disconnect()
      await server.remove()
    },
  }
}

export async function natsBroker(program: string): Promise<Broker> {
  const server = new NatsServer(program)
  await server.start()
  const servers = `${server.host}:${server.port}`
  const connections = [await connect({ servers })]
  const producer = jetstream(connections[0], { timeout: TIMEOUT_MS })
  const manager = await jetstreamManager(connections[0], { timeout: TIMEOUT_MS })
  await manager.streams.add({ name: 'q', subjects: ['q'], storage: StorageType.File, max_msgs: KEPT })
  await manager.consumers.add('q', {
    durable_name: 'g',
    ack_policy: AckPolicy.Explicit,
    ack_wait: nanos(ACK_WAIT_MS),
    max_deliver: MAX_DELIVER,
    max_ack_pending: -1,
  })
  return {
    pid: server.pid,
    publish: body => producer.publish('q', body),
    async work(_name, onMessage) {
      const connection = await connect({ servers })
      connections.push(connection)
      const consumer = await jetstream(connection).consumers.get('q', 'g')
      for await (const message of await consumer.consume({ max_messages: BATCH })) {
        onMessage(message.string())
        message.ack()
      }
    },
    unacknowledged: async () => (await manager.consumers.info('q', 'g')).num_ack_pending,
    async stop() {
      await Promise.all(connections.map(connection => connection.close()))
      await server.remove()
    },
  }
}

/** Latency leaves out the first quarter of the run. Stops the broker. */
export async function measureQueue(broker: Broker, seconds: number) {
  const total = Math.round(seconds * RATE)
  const latencies = build()
  const progress = { received: 0, failure: undefined as unknown }
  const fail = (error: unknown): void => void (progress.failure ??= error)
  const onMessage = (body: string): void => {
    if (++progress.received > total / 4) latencies.recordValue((performance.now() - parseFloat(body)) * 1000)
  }
  try {
    for (let i = 0; i < WORKERS; i++) broker.work(`w${i}`, onMessage).catch(fail)
    await sleep(500)
    const [startMs, startCpu] = [performance.now(), cpuSecondsOf(broker.pid)]
    for (let sent = 0; progress.received < total || (await broker.unacknowledged()) > 0; await sleep(1)) {
      if (progress.failure !== undefined) throw progress.failure
      // A broker that falls behind slows the producer, or trimming would lose messages.
      const due = Math.min(total, ((performance.now() - startMs) * RATE) / 1000, progress.received + RATE)
      for (; sent < due; sent++) broker.publish(`${performance.now()} `.padEnd(BODY_BYTES, 'x')).catch(fail)
    }
    return {
      perSecond: (total * 1000) / (performance.now() - startMs),
      cpuUs: ((cpuSecondsOf(broker.pid) - startCpu) * 1e6) / total,
      p50Ms: latencies.getValueAtPercentile(50) / 1000,
      p99Ms: latencies.getValueAtPercentile(99) / 1000,
    }
  } finally {
    await broker.stop()
  }
}
