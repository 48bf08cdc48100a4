// A mailbox service made of millrace-client/mailbox, under open-loop load: producers, one materializer per shard, and
// recipients that are told of each message once it is below the watermark.

import { setTimeout as sleep } from 'node:timers/promises'
import { Redis } from 'ioredis'
import {
  CursorSigner,
  DAY_S,
  dayOf,
  MailboxKeys,
  MailboxReader,
  mailboxSeq,
  Materializer,
  MemoryDispatchLog,
  millraceMailbox,
  redisMailbox,
  StreamDispatchLog,
  streamsMailbox,
  systemClock,
} from '../../client/src/mailbox/index.js'
import type { Dispatch, Mailbox } from '../../client/src/mailbox/index.js'
import { EachSecond } from './each-second.js'
import { percentiles } from '../harness/figures.js'
import { PAYLOAD, SHARDS, userOf, USERS } from './load.js'
import type { Layout } from './load.js'
import { GRACE_MS, TICK_MS, WARM_UP_RATE, WARM_UP_SECONDS } from './unbatched.js'
import type { MailboxFigures } from './unbatched.js'
import { atRate } from '../harness/open-loop.js'
import type { Peer } from '../harness/peer.js'
import { ownCpuSeconds } from '../harness/processes.js'
import { Client } from '../harness/client.js'

/**
 * With `isEndToEnd` the dispatch log is on the server too, and recipients have signed cursors. With `usesCommands`,
 * Millrace keeps the streams with its mailbox commands, which no peer has.
 */
const CASES = {
  'materializer-buckets': { layout: 'buckets', isEndToEnd: false, usesCommands: false },
  'materializer-stream': { layout: 'stream', isEndToEnd: false, usesCommands: false },
  materializer: { layout: 'stream', isEndToEnd: false, usesCommands: true },
  'end-to-end': { layout: 'stream', isEndToEnd: true, usesCommands: true },
} as const
export type ServiceCase = keyof typeof CASES
export const SERVICE_CASES = Object.keys(CASES) as ServiceCase[]

export interface ServiceLoad {
  readonly rate: number
  readonly seconds: number
  /** How long after the end a message may still arrive. */
  readonly graceMs?: number
  /** Takes a table with the latency and the costs of each second. */
  readonly onEachSecond?: (table: string) => void
}

/** `cpuUs` is the server's, per delivered message. An append counts from when it was due until it is answered. */
export type ServiceFigures = MailboxFigures & Record<'cpuUs' | 'clientCpuShare' | 'appendP50Ms' | 'appendP99Ms', number>

/** Told that message `n` is at `offset`. Resolves when the recipient has nothing more to fetch for it. */
type Recipient = (n: number, epoch: number, offset: number) => Promise<void>
/** Takes any text that contains the id of a message. */
type OnMessage = (text: string) => void

const PULL_LIMIT = 100
const TOKEN_EVERY_MS = 1000
/** Beyond this many undelivered messages the next is dropped, so that an overloaded client has bounded memory. */
const BACKLOG_MAX = 100_000
const MESSAGE_ID = /message-(\d+)/

/** One range command for each message, as in the unbatched rows. */
function rangeReader(client: Client, keys: MailboxKeys, layout: Layout, day: number, onMessage: OnMessage): Recipient {
  return async (n, epoch, offset) => {
    const [shard, user] = [n % SHARDS, userOf(n)]
    if (layout === 'buckets') {
      const key = keys.bucket(shard, epoch, day, user)
      return (await client.call<string[]>('ZRANGEBYSCORE', key, offset, offset)).forEach(onMessage)
    }
    const id = `${mailboxSeq(epoch, offset)}-0`
    const entries = await client.call<[string, string[]][]>('XRANGE', keys.stream(shard, epoch, user), id, id)
    for (const [, fields] of entries) onMessage(fields[1])
  }
}

function newReader(mailbox: Mailbox): MailboxReader {
  return new MailboxReader(mailbox, new CursorSigner([Buffer.alloc(32, 'key')]))
}

/** One gateway follows all users. Returns a function that closes it. Each user's token is signed once a second. */
async function followAll(mailbox: Mailbox, onMessage: OnMessage, onError: (error: unknown) => void) {
  const reader = newReader(mailbox)
  const gateway = reader.gateway({ onRetry: onError })
  for (let n = 0; n < USERS; n++) {
    let signAtMs = 0
    gateway.follow(userOf(n), await reader.begin(userOf(n), n % SHARDS), {
      onEvents(events, token) {
        for (const { messageId } of events) onMessage(messageId)
        if (performance.now() < signAtMs) return
        signAtMs = performance.now() + TOKEN_EVERY_MS
        token()
      },
      onError,
    })
  }
  return () => gateway.close()
}

/** A user has one pull under way at most. The messages announced meanwhile share the next. */
async function cursorReader(mailbox: Mailbox, onMessage: OnMessage): Promise<Recipient> {
  const reader = newReader(mailbox)
  const tokens = await Promise.all(Array.from({ length: USERS }, (_, n) => reader.begin(userOf(n), n % SHARDS)))
  const states = new Map(tokens.map((token, n) => [userOf(n), { token, isPulling: false, isBehind: false }]))
  return async n => {
    const user = userOf(n)
    const state = states.get(user)!
    state.isBehind = true
    if (state.isPulling) return
    state.isPulling = true
    while (state.isBehind) {
      state.isBehind = false
      const { events, token, isCaughtUp } = await reader.pull(user, state.token, PULL_LIMIT)
      for (const { messageId } of events) onMessage(messageId)
      state.token = token
      state.isBehind ||= !isCaughtUp
    }
    state.isPulling = false
  }
}

/** Starts the owners and the recipients. */
async function startService(
  peer: Peer,
  name: ServiceCase,
  keyPrefix: string,
  day: number,
  onMessage: OnMessage,
  onFailure: (error: unknown) => void,
) {
  const { layout, isEndToEnd, usesCommands } = CASES[name]
  const connections: Redis[] = []
  const connect = (): Redis => {
    const redis = new Redis(peer.port, peer.host, { retryStrategy: () => null })
    connections.push(redis.on('error', onFailure))
    return redis
  }
  const options = { clock: systemClock, retentionS: 7 * DAY_S, keyPrefix, durability: 'trusted' } as const
  const scripted = layout === 'stream' ? streamsMailbox : redisMailbox
  const backEnd = usesCommands && peer.name === 'millrace' ? millraceMailbox : scripted
  // A gateway on another server would poll all users, so there the recipients are told of each message.
  const hasGateway = isEndToEnd && backEnd === millraceMailbox
  const log = isEndToEnd ? new StreamDispatchLog(connect(), keyPrefix) : new MemoryDispatchLog()
  /** For each shard, the messages that have not been announced, in the order of its log. */
  const unannounced = Array.from({ length: SHARDS }, (): number[] => [])
  const owners = unannounced.map((waiting, shard) => {
    let next = isEndToEnd ? 1 : 0
    const announce = (): void => {
      for (const n of waiting.splice(0, owner.position + 1 - next)) {
        recipient!(n, owner.ownership!.epoch, next++).catch(onFailure)
      }
      if (log instanceof MemoryDispatchLog) log.trimBefore(shard, next)
    }
    const onStep = hasGateway ? undefined : (step: string): void => void (step === 'fast' && setImmediate(announce))
    const redis = connect()
    const ownLog = isEndToEnd ? new StreamDispatchLog(redis, keyPrefix) : log
    const settings = { shard, owner: 'bench', clock: systemClock, onStep }
    const owner: Materializer = new Materializer(backEnd(redis, options), ownLog, settings)
    return owner
  })
  for (const owner of owners) await owner.open()
  const closeGateway = hasGateway ? await followAll(backEnd(connect(), options), onMessage, onFailure) : undefined
  let recipient: Recipient | undefined
  if (!isEndToEnd)
    recipient = rangeReader(await Client.connect(peer.port), new MailboxKeys(keyPrefix), layout, day, onMessage)
  else if (!hasGateway) recipient = await cursorReader(backEnd(connect(), options), onMessage)
  const stop = new AbortController()
  const running = owners.map(owner => owner.run(stop.signal).catch(onFailure))
  return {
    append(n: number, dispatch: Dispatch): Promise<number> {
      if (!hasGateway) unannounced[n % SHARDS].push(n)
      return log.append({ partition: n % SHARDS }, dispatch)
    },
    async stop(): Promise<void> {
      stop.abort()
      closeGateway?.()
      await Promise.all(running)
      for (const redis of connections) redis.disconnect()
    },
  }
}

async function offer(peer: Peer, name: ServiceCase, keyPrefix: string, load: ServiceLoad): Promise<ServiceFigures> {
  const { rate, seconds, graceMs = GRACE_MS, onEachSecond } = load
  const total = Math.ceil(rate * seconds)
  const [dueMs, latenciesMs] = [new Float64Array(total), new Float64Array(total).fill(Infinity)]
  const appendsMs = new Float64Array(total).fill(Infinity)
  const committedAtMs = Date.now()
  let [sent, delivered, deadlineMs] = [0, 0, Infinity]
  let failure: unknown
  const onFailure = (error: unknown): void => void (failure ??= error)
  const onMessage: OnMessage = text => {
    const [n, nowMs] = [Number(MESSAGE_ID.exec(text)![1]), performance.now()]
    if (latenciesMs[n] !== Infinity) throw new Error(`message ${n} was delivered twice`)
    if (nowMs >= deadlineMs) return
    latenciesMs[n] = nowMs - dueMs[n]
    delivered++
  }

  const service = await startService(peer, name, keyPrefix, dayOf(committedAtMs), onMessage, onFailure)
  const send = (n: number, atMs: number): void => {
    if (failure !== undefined) throw failure
    if (sent - delivered >= BACKLOG_MAX) return
    sent++
    dueMs[n] = atMs
    const recipients = [{ user: userOf(n), events: [{ ordinal: 0, messageId: `message-${n}`, payload: PAYLOAD }] }]
    const dispatch = { dispatchId: `dispatch-${n}`, committedAtMs, recipients }
    service.append(n, dispatch).then(() => (appendsMs[n] = performance.now() - atMs), onFailure)
  }
  const [serverCpu, clientCpu, startMs] = [peer.cpuSeconds(), ownCpuSeconds(), performance.now()]
  deadlineMs = startMs + seconds * 1000 + graceMs
  const eachSecond = onEachSecond && new EachSecond(peer)
  eachSecond?.start()
  await atRate(rate, total, send, TICK_MS)
  const isWaiting = (): boolean => delivered < sent && failure === undefined && performance.now() < deadlineMs
  while (isWaiting()) await sleep(TICK_MS)
  if (failure !== undefined) throw failure
  const elapsed = (performance.now() - startMs) / 1000
  const cpuSeconds = peer.cpuSeconds() - serverCpu
  const clientCpuShare = (ownCpuSeconds() - clientCpu) / elapsed
  eachSecond?.stop()
  onEachSecond?.(eachSecond!.table(latenciesMs, rate))
  await service.stop()
  const { p50Ms: appendP50Ms, p99Ms: appendP99Ms } = percentiles(appendsMs)
  const cpu = { cpuShare: cpuSeconds / elapsed, cpuUs: (cpuSeconds * 1e6) / delivered, clientCpuShare }
  return { rate, done: delivered / total, ...cpu, appendP50Ms, appendP99Ms, ...percentiles(latenciesMs) }
}

export async function measureMailboxService(peer: Peer, name: ServiceCase, load: ServiceLoad): Promise<ServiceFigures> {
  const warmUp = { rate: Math.min(load.rate, WARM_UP_RATE), seconds: Math.min(load.seconds, WARM_UP_SECONDS) }
  await offer(peer, name, 'warm:', warmUp)
  return offer(peer, name, '', load)
}
