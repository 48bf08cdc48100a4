// The durable and retries workloads on a RabbitMQ quorum queue, with publisher confirms and acknowledgements.

import { setTimeout as sleep } from 'node:timers/promises'
import type { ChannelModel, ConsumeMessage } from 'amqplib'
import { percentiles } from '../harness/figures.js'
import type { Figures } from '../harness/figures.js'
import { metered, payload } from '../harness/load-generator.js'
import type { Context } from '../harness/load-generator.js'
import { atRate } from '../harness/open-loop.js'
import type { Peer } from '../harness/peer.js'
import { connectAmqp } from '../harness/rabbitmq.js'
import { ATTEMPTS_MAX, PREFETCH, WORKERS } from './retries.js'
import type { Handler, JobQueue } from './retries.js'

const QUEUE = 'q'
const POLL_MS = 10

/**
 * One acknowledgement covers the messages that arrived together, as one XACK does.
 * @param succeeds false returns the message to the queue
 */
async function startWorker(
  connection: ChannelModel,
  succeeds: (message: ConsumeMessage) => boolean,
  onAcknowledged?: (count: number) => void,
): Promise<void> {
  const channel = await connection.createChannel()
  await channel.prefetch(PREFETCH)
  const done: ConsumeMessage[] = []
  const acknowledge = (): void => {
    channel.ack(done.at(-1)!, true)
    onAcknowledged?.(done.length)
    done.length = 0
  }
  await channel.consume(QUEUE, message => {
    if (message === null) throw new Error('the broker cancelled a consumer')
    if (!succeeds(message)) channel.reject(message, true)
    else if (done.push(message) === 1) setImmediate(acknowledge)
  })
}

export async function openQuorumQueue(peer: Peer, handler: Handler): Promise<JobQueue> {
  const connections = await Promise.all(Array.from({ length: 1 + WORKERS }, () => connectAmqp(peer)))
  for (const connection of connections) connection.on('error', handler.onError)
  const producer = await connections[0].createConfirmChannel()
  const type = { 'x-queue-type': 'quorum' }
  const deadLetters = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead' }
  await producer.assertQueue('dead', { durable: true, arguments: type })
  await producer.assertQueue(QUEUE, {
    durable: true,
    arguments: { ...type, ...deadLetters, 'x-delivery-limit': ATTEMPTS_MAX - 1 },
  })
  const succeeds = ({ content }: ConsumeMessage): boolean => handler.attempt(content.readUInt32LE())
  await Promise.all(connections.slice(1).map(connection => startWorker(connection, succeeds, handler.onAcknowledged)))
  return {
    add(jobs) {
      for (const { number, body } of jobs) {
        const content = Buffer.allocUnsafe(4 + body.length)
        content.write(body, content.writeUInt32LE(number), 'latin1')
        producer.sendToQueue(QUEUE, content, { persistent: true })
      }
      return producer.waitForConfirms()
    },
    close: () => Promise.all(connections.map(connection => connection.close())),
  }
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
  const onMessage = ({ content }: ConsumeMessage): boolean => {
    delivered++
    lastDeliveryMs = performance.now()
    const sentMs = content.readDoubleLE()
    if (sentMs >= startMs + (seconds * 1000) / 4) latenciesMs.push(lastDeliveryMs - sentMs)
    return true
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
    const completed = (): number => Math.min(delivered, confirmed)
    await atRate(rate, count, publish)
    const deadlineMs = performance.now() + phaseSeconds * 1000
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
