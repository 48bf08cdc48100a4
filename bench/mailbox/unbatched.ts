// Materializes mailbox messages at a fixed rate while each recipient reads its message.

import { setTimeout as sleep } from 'node:timers/promises'
import { percentiles } from '../harness/figures.js'
import { atRate, OpenLoopClient } from '../harness/open-loop.js'
import type { Peer } from '../harness/peer.js'
import { MailboxLoad, SHARDS } from './load.js'
import type { Layout } from './load.js'

export const TICK_MS = 5
export const GRACE_MS = 1000
export const WARM_UP_RATE = 2000
export const WARM_UP_SECONDS = 3
const REPLIES = ['$8\r\nappended', '*1\r\n']

/** `done` is the share delivered within GRACE_MS of the end. Unanswered messages have infinite latency. */
export type MailboxFigures = Record<'rate' | 'done' | 'p50Ms' | 'p99Ms' | 'cpuShare', number>

async function offer(peer: Peer, load: MailboxLoad, rate: number, seconds: number): Promise<MailboxFigures> {
  await load.prepare(peer.port)
  const total = Math.ceil(rate * seconds)
  const latenciesMs: number[] = []
  let deadlineMs = Infinity
  const record = (dueMs: number): void => {
    const nowMs = performance.now()
    if (nowMs < deadlineMs) latenciesMs.push(nowMs - dueMs)
  }
  const clients = await Promise.all(
    Array.from({ length: SHARDS }, () => OpenLoopClient.connect(peer.port, record, REPLIES)),
  )
  const [startCpu, startMs] = [peer.cpuSeconds(), performance.now()]
  deadlineMs = startMs + seconds * 1000 + GRACE_MS
  const send = (_: number, dueMs: number): void => {
    const { shard, materialize, read } = load.next()
    clients[shard].send(Buffer.concat([materialize, read]), dueMs)
  }
  await atRate(rate, total, send, TICK_MS)
  while (performance.now() < deadlineMs && clients.some(client => client.isWaiting)) await sleep(TICK_MS)
  for (const client of clients) client.close()
  const cpuShare = ((peer.cpuSeconds() - startCpu) * 1000) / (performance.now() - startMs)
  const done = latenciesMs.length / total
  while (latenciesMs.length < total) latenciesMs.push(Infinity)
  return { rate, done, cpuShare, ...percentiles(latenciesMs) }
}

export async function measureMailbox(
  peer: Peer,
  layout: Layout,
  rate: number,
  seconds: number,
): Promise<MailboxFigures> {
  const warmUp = new MailboxLoad(layout, Date.now(), 'warm:')
  await offer(peer, warmUp, Math.min(rate, WARM_UP_RATE), Math.min(seconds, WARM_UP_SECONDS))
  return offer(peer, new MailboxLoad(layout, Date.now()), rate, seconds)
}
