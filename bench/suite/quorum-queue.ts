// The durable workload on a RabbitMQ quorum queue, with publisher confirms and consumer acknowledgements.

import { setTimeout as sleep } from 'node:timers/promises'
import type { ChannelModel, ConsumeMessage } from 'amqplib'
import { percentiles } from '../figures.js'
import { atRate } from '../open-loop.js'
import { connectAmqp } from '../rabbitmq.js'
import { metered, payload } from './load-generator.js'
import type { Context } from './load-generator.js'
import type { Figures } from './results.js'

const QUEUE = 'q'
const WORKERS = 4
const PREFETCH = 100
const POLL_MS = 10

/** One acknowledgement covers the messages that arrived together, as one XACK does. */
async function startWorker(connection: ChannelModel, onMessage: (message: ConsumeMessage) => void): Promise<void> {
  const channel = await connection.createChannel()
  await channel.prefetch(PREFETCH)
  let latest: ConsumeMessage | undefined
  const acknowledge = (): void => {
    channel.ack(latest!, true)
    latest = undefined
  }
  await channel.consume(QUEUE, message => {
    if (message === null) throw new Error('the broker cancelled a consumer')
    if (latest === undefined) setImmediate(acknowledge)
    latest = message
    onMessage(message)
  })
}

/** Latency excludes the first quarter. A message counts when it is both confirmed and delivered. */
export async function quorumQueue({ peer, phaseSeconds }: Context, rate: number, seconds: number): Promise<Figures> {
  const connections = await Promise.all(Array.from({ length: 1 + WORKERS }, () => connectAmqp(peer)))
  const producer = await connections[0].createConfirmChannel()
  await producer.assertQueue(QUEUE, { durable: true, arguments: { 'x-queue-type': 'quorum' } })
  const count = Math.ceil(rate * seconds)
  const latenciesMs: number[] = []
  let [startMs, lastDeliveryMs, delivered, confirmed] = [0, 0, 0, 0]
  let failure: unknown
  const onMessage = ({ content }: ConsumeMessage): void => {
    delivered++
    lastDeliveryMs = performance.now()
    const sentMs = content.readDoubleLE()
    if (sentMs >= startMs + (seconds * 1000) / 4) latenciesMs.push(lastDeliveryMs - sentMs)
  }
  const onConfirm = (error: unknown): void => void (error ? (failure ??= error) : confirmed++)
  const publish = (i: number): void => {
    const content = Buffer.allocUnsafe(8 + 300)
    content.write(payload(i, 300), content.writeDoubleLE(performance.now()), 'latin1')
    producer.sendToQueue(QUEUE, content, { persistent: true }, onConfirm)
  }
  await Promise.all(connections.slice(1).map(connection => startWorker(connection, onMessage)))
  const figures = await metered(peer, count, async () => {
    startMs = performance.now()
    await atRate(rate, count, publish)
    const deadlineMs = performance.now() + phaseSeconds * 1000
    const completed = (): number => Math.min(delivered, confirmed)
    while (completed() < count && performance.now() < deadlineMs) {
      if (failure !== undefined) throw failure
      await sleep(POLL_MS)
    }
    return completed()
  })
  // The broker is killed next, which an open connection reports as an error.
  for (const connection of connections) connection.on('error', () => undefined)
  const perS = (figures.operations * 1000) / (lastDeliveryMs - startMs)
  return { ...figures, rate, perS, ...percentiles(latenciesMs) }
}
