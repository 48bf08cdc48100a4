// One client, as commands see it (Session) and as its connection calls it (ClientHandler). Its output is collected in
// `reply`, sealed at the end of the tick, and released when the tick's journal write is durable enough.
//
// Invariants: (1) while the session waits (session-wait.ts) or is closing, no further command runs, and the transport
// is stopped; (2) output is sent in the order in which it was sealed; (3) after a client hangs up, its commands still
// run, up to the first command that waits for other clients.

import type { Mutable } from 'millrace-shared/mutable'
import { assert } from '../../base/assert.js'
import { replyErrors } from '../../base/errors.js'
import type { AclUser } from '../../commands/acl/acl-user.js'
import type { FollowSet } from '../../commands/stream/follow/follow-set.js'
import type { Session, TrackingState } from '../../commands/table/session.js'
import type { LargeRequest } from '../../resp/large-request.js'
import { Loans } from '../../resp/loans.js'
import type { Request } from '../../resp/request.js'
import type { Waiter } from './wait-queue.js'
import { ClientReply } from './client-reply.js'
import type { ColdRead } from '../scheduler/cold-reads.js'
import type { TransactionQueue } from '../multi.js'
import type { Keeper } from './reply-budget.js'
import type { RunningReply } from '../scheduler/reply-streams.js'
import type { LongCommand } from '../scheduler/step-driver.js'
import { DELAYED_INPUT_BYTES_MAX, WAIT_RULES } from './session-wait.js'
import type { SessionWait, WaitKind } from './session-wait.js'
import type { ClientHandler, Transport } from './transport.js'
import type { WatchedKey } from './watched-keys.js'
import { sizeRefusal, UNCHECKED_REQUEST_BYTES } from '../request-size.js'
import type { Executor } from '../executor.js'

/** The output of one tick. */
export interface SealedOutput {
  readonly chunks: Buffer[]
  released: boolean
  /** Nothing follows: the connection ends behind it. */
  readonly last: boolean
  /** The rest of a long reply, which begins behind it. */
  readonly starts: RunningReply | undefined
}

export class ClientSession implements Session, ClientHandler {
  name = ''
  libName = ''
  libVersion = ''
  databaseIndex = 0
  account: AclUser
  readonly createdAtMs: number
  lastInteractionMs: number
  lastCommand = 'NULL'
  noEvict = false
  noTouch = false
  actsForOthers = false
  readsFromReplica = false
  usesTls = false
  replyMode: 'on' | 'off' | 'skip-next' | 'skip' = 'on'

  /** A transaction replaces it for the commands that follow a long reply. */
  reply: ClientReply
  /** Where the reply of the running command begins. */
  replyStart = 0
  /** Set while a command runs again after a wait for records. */
  retried: ColdRead | undefined = undefined
  /** Set from the first step of a long command to its end, also while it waits. StepDriver changes it. */
  longCommand: LongCommand | undefined = undefined
  /** Above 0 if one of the last few commands has read the store. */
  readerCommandsLeft = 0
  /** Set from MULTI to EXEC. */
  multi: TransactionQueue | undefined = undefined
  /** Stands for a running script. */
  isScript = false
  /** For whom the script runs, and as which command; of a script only. */
  runner: { readonly client: ClientSession; readonly request: Request } | undefined = undefined
  /** CLIENT TRACKING; tracking.ts changes it. */
  tracking: TrackingState | undefined = undefined
  followSet: FollowSet | undefined = undefined
  /** A watched key changed since WATCH. */
  watchBroken = false
  readonly watchedKeys: WatchedKey[] = []
  /** Names it subscribed to; pubsub.ts changes them. */
  readonly subscribed = { channel: new Set<string>(), pattern: new Set<string>(), shard: new Set<string>() }
  /** True while one of them is not empty. */
  subscriber = false
  monitoring = false
  /** Sent every change, see change-feed.ts. */
  following = false
  /** Sends to this replica. */
  link: { drained(): void; close(): void } | undefined = undefined
  /** Stands for the link to this server's primary. */
  isPrimary = false
  /** Its command is running, so a message must wait: it would land inside the reply, or be truncated with it. */
  isWritingReply = false
  /** Unix ms since when the output has been above the soft limit; 0 when it is not. */
  softLimitSinceMs = 0
  /** What ClientMemory counts for it. */
  notedBytes = 0
  notedEvictableBytes = 0
  /** Set while its replies count against ReplyBudget. */
  keeper: Keeper | undefined = undefined
  hadLargeReply = false
  /** In a cluster: its next output answers a command that used data. */
  showsData = false
  /** Only beginWait() and endWait() change it from outside. */
  readonly wait: SessionWait<ClientSession> | undefined = undefined
  /** The Tick.stableRun in which Executor has found that its requests need no special handling. */
  plainInRun = -1
  /** The same for Admission. */
  ordinaryInRun = -1
  /** Already in the tick's list. */
  enlisted = false
  closing = false
  closed = false

  readonly #host: Executor
  #authenticated: boolean
  /** Its connection was given up: what was buffered is gone. */
  #ended = false
  #hasHungUp = false
  /** A pause that begins after the hang-up drops no command, because Redis would have run every command by then. */
  #hungUpInPause = false
  #sealed: SealedOutput[] = []
  #sealedBytes = 0
  /** Messages that wait for the end of its own command. */
  #heldMessages: Buffer[] = []
  #heldBytes = 0

  constructor(
    readonly id: number,
    readonly transport: Transport,
    host: Executor,
  ) {
    this.#host = host
    this.reply = this.newReply()
    if (transport.releasesChunks === true) this.reply.loans = new Loans()
    this.account = host.defaultUser
    this.createdAtMs = host.nowMs
    this.lastInteractionMs = this.createdAtMs
    this.#authenticated = !host.passwordRequired
    if (!this.#authenticated) transport.setParserLimits({ unauthenticated: true })
  }

  newReply(): ClientReply {
    const host = this.#host
    return new ClientReply(host, {
      mayFail: () => host.isReading(this),
      grows: (bytes, isRefusable) => host.runner.replies.grows(this, bytes, isRefusable),
    })
  }

  get address(): string {
    return this.transport.address
  }
  get localAddress(): string {
    return this.transport.localAddress
  }
  /** File descriptor for CLIENT LIST. */
  get fd(): number {
    return this.transport.fd
  }
  get protocol(): 2 | 3 {
    return this.reply.protocol
  }
  set protocol(version: 2 | 3) {
    this.reply.protocol = version
  }
  get authenticated(): boolean {
    return this.#authenticated
  }
  set authenticated(value: boolean) {
    if (value === this.#authenticated) return
    this.#authenticated = value
    this.transport.setParserLimits({ unauthenticated: !value })
  }
  get subscriptions(): number {
    return this.subscribed.channel.size
  }
  get patternSubscriptions(): number {
    return this.subscribed.pattern.size
  }
  get shardSubscriptions(): number {
    return this.subscribed.shard.size
  }
  get blocked(): boolean {
    return this.wait !== undefined && WAIT_RULES[this.wait.kind].isBlocked
  }
  get inMulti(): boolean {
    return this.multi !== undefined
  }
  get multiCount(): number {
    return this.multi === undefined ? -1 : this.multi.commands.length
  }
  get watchCount(): number {
    return this.watchedKeys.length
  }
  get queryBufferBytes(): number {
    return this.transport.bufferedInputBytes
  }
  get queryBufferFreeBytes(): number {
    return this.transport.freeInputBytes
  }
  get outputBytes(): number {
    return this.reply.position + this.#sealedBytes + this.#heldBytes + this.transport.unsentBytes
  }
  /** The memory of its unsent replies. Messages have output limits of their own, and their bytes are shared. */
  get replyBytes(): number {
    const getsMessages = (this.subscriber && !this.hadLargeReply) || this.following || this.monitoring
    if (getsMessages || this.#ended || this.transport.isOutputLost) return 0
    return Math.max(this.outputBytes, this.reply.loans?.bytes ?? 0)
  }
  get outputChunks(): number {
    return this.#sealed.length + this.transport.unsentChunks
  }
  get memoryBytes(): number {
    if (this.#ended) return 0
    const queued = this.multi === undefined ? 0 : this.multi.bytes
    const { channel, pattern, shard } = this.subscribed
    const prefixes = this.tracking === undefined ? 0 : this.tracking.prefixes.size
    const names = this.watchedKeys.length + channel.size + pattern.size + shard.size + prefixes
    const buffers = this.queryBufferBytes + this.queryBufferFreeBytes + this.outputBytes
    return SESSION_BYTES + buffers + queued + names * NAME_BYTES + (this.followSet?.memoryBytes ?? 0)
  }
  get outputFull(): boolean {
    return this.#host.parts.outputLimits.isFull(this)
  }
  /** Its command has changed something, and has further steps. */
  get isHalfDone(): boolean {
    return this.longCommand?.hasChanged === true
  }
  /** True while no further command may be executed. */
  get halted(): boolean {
    return this.closing || this.wait !== undefined
  }

  get waiter(): Waiter<ClientSession> | undefined {
    return this.wait?.kind === 'keys' ? this.wait.waiter : undefined
  }
  get longReply(): RunningReply | undefined {
    return this.wait?.kind === 'output' ? this.wait.reply : undefined
  }

  waitsFor(kind: WaitKind): boolean {
    return this.wait?.kind === kind
  }

  beginWait(this: Mutable<ClientSession>, wait: SessionWait<ClientSession>): void {
    assert(this.wait === undefined, 'a session has one wait at a time')
    this.wait = wait
  }

  /** Does nothing if closing the session has cancelled the wait. */
  endWait(this: Mutable<ClientSession>, kind: WaitKind): void {
    assert(this.wait === undefined || this.wait.kind === kind, 'a wait is ended by its owner')
    this.wait = undefined
  }

  onRequest(received: Request): 'go-on' | 'stop' {
    if (this.closing) return 'stop'
    // A step may have been refused before it reached the executor.
    if (this.longCommand !== undefined) this.#host.runner.steps.end(this)
    const { renames } = this.#host
    const request = renames === undefined ? received : renames.translate(received)
    if (request === undefined) this.#refuse(replyErrors.noMemory)
    else if (request.large === undefined && request.to - request.from <= UNCHECKED_REQUEST_BYTES)
      this.#host.execute(this, request)
    else this.#executeIfItFits(request)
    if (this.#hasHungUp) this.#endIfBlocked()
    return this.closing || this.wait !== undefined ? 'stop' : 'go-on'
  }

  #executeIfItFits(request: Request): void {
    const refusal = sizeRefusal(request)
    if (refusal !== undefined) this.#refuse(refusal)
    else if (request.large === undefined) this.#host.execute(this, request)
    else this.#host.large.execute(this, request as LargeRequest)
  }

  #refuse(refusal: string): void {
    const { position } = this.reply
    this.#host.refuse(this, undefined, refusal)
    if (this.replyMode !== 'on') this.reply.truncate(position)
    if (this.replyMode === 'skip') this.replyMode = 'on'
    this.#host.enlist(this)
  }

  onFault(text: string): void {
    if (this.closing) return
    this.reply.error(`ERR ${text}`)
    this.close('after-reply')
  }

  onClose(): void {
    if (this.closed) return
    this.closed = true
    this.closing = true
    this.#ended = true
    this.#sealed = []
    this.#sealedBytes = 0
    this.reply.loans?.settle(0)
    this.longReply?.end()
    this.link?.close()
    this.#host.closed(this)
  }

  onDrain(): void {
    this.longReply?.drained()
    this.link?.drained()
    this.#outputLeft()
    if (!this.closing) this.#host.overOutputLimit(this)
  }

  onPartialInput(): void {
    if (this.waitsFor('records')) this.#host.lookAhead(this)
    else if (this.waitsFor('reader')) this.#resumeIfRead()
    this.#applyBackPressure()
    this.#host.noteMemory(this)
  }

  /** A client may write a whole pipeline before it reads. Its input is kept only while that is the smaller part. */
  hasTooMuchUnsent(share = 1): boolean {
    const bytesMax = Math.min(this.#host.parts.replies.room, UNSENT_BYTES_MAX) * share
    return this.outputBytes > Math.max(bytesMax, this.queryBufferBytes) && this.transport.isInputFull === false
  }

  #resumeIfRead(): void {
    if (this.hasTooMuchUnsent(1 / 2)) return
    this.endWait('reader')
    this.#host.tick.resume(this)
  }

  #outputLeft(): void {
    // A closing transport drops new output while it keeps the old.
    if (this.reply.loans !== undefined && this.reply.loans.bytes > 0 && !this.closing)
      this.reply.loans.settle(this.outputBytes)
    if (this.wait?.kind === 'reader') this.#resumeIfRead()
    this.#host.noteMemory(this)
  }

  /** Discards all further output. The connection ends once the commands that the client has already sent have run. */
  abandonOutput(): void {
    this.transport.abandonOutput()
    this.longReply?.finish()
    if (this.waitsFor('reader')) this.#resumeIfRead()
  }

  /**
   * Bounds the input behind a command that the server has delayed. During other waits the socket is still read, because
   * a hang-up must cancel a blocked command, and a client may send everything before it reads a reply.
   */
  #applyBackPressure(): void {
    const isDelayed = this.wait !== undefined && WAIT_RULES[this.wait.kind].runsAgain && this.waitsForServer()
    const mayBeWriting = this.keeper?.turn !== undefined && this.transport.unsentBytes > 0
    this.transport.pauseReading(
      isDelayed && !mayBeWriting && this.transport.bufferedInputBytes > DELAYED_INPUT_BYTES_MAX,
    )
  }

  onHangUp(): void {
    if (!this.#hasHungUp) this.#hungUpInPause = this.#host.isPaused
    this.#hasHungUp = true
    if (this.transport.isOutputLost) {
      // A replica's link would otherwise go on sending.
      if (this.following) return this.close('now')
      this.longReply?.drained()
      if (this.waitsFor('reader')) this.#resumeIfRead()
    } else if (this.waitsFor('keys')) this.#host.serveIfWoken(this)
    this.#endIfBlocked()
  }

  /** As in Redis, the end of input cancels a wait for other clients, and the client's later commands do not run. */
  #endIfBlocked(): void {
    const isPaused = this.waitsFor('admission') && this.#hungUpInPause && this.#host.isPaused
    if (this.waitsFor('keys') || isPaused) this.onInputEnd()
  }

  onInputEnd(): void {
    this.close(this.transport.isOutputLost ? 'now' : 'after-reply')
  }

  waitsForServer(): boolean {
    return !this.waitsFor('keys') && !(this.waitsFor('admission') && this.#host.isPaused)
  }

  readsStore(): boolean {
    return this.readerCommandsLeft > 0
  }

  mayIdle(): boolean {
    if (this.wait !== undefined && WAIT_RULES[this.wait.kind].mayIdle) return true
    return this.subscriber || this.monitoring || this.following
  }

  /** Sends what is no reply: a message, a confirmation, a line of MONITOR. The bytes must never change afterwards. */
  push(chunks: readonly Buffer[]): void {
    if (this.closing) return
    if (this.isWritingReply) {
      for (const chunk of chunks) this.#hold(chunk)
      if (this.waitsFor('output')) this.#host.overOutputLimit(this)
      return
    }
    for (const chunk of chunks) this.reply.wire(chunk, 0, chunk.length)
    this.#host.enlist(this)
    if (!this.#host.overOutputLimit(this)) this.#host.noteMemory(this)
  }

  #hold(message: Buffer): void {
    this.#heldMessages.push(message)
    this.#heldBytes += message.length
  }

  /** Its command has ended, and what was written of it is final. */
  endReply(): void {
    if (this.wait?.kind === 'output') return
    this.isWritingReply = false
    if (this.#heldMessages.length === 0) return
    const held = this.#heldMessages
    this.#heldMessages = []
    this.#heldBytes = 0
    this.push(held)
  }

  close(when: 'now' | 'after-reply'): void {
    // An entry that is delivered to a closing client would be lost.
    this.#host.stopWaiting(this)
    const already = this.closing
    this.closing = true
    if (when === 'now') {
      this.#ended = true
      this.longReply?.end()
      this.transport.destroy()
      this.#host.noteMemory(this)
    } else if (!already) this.#host.enlist(this)
  }

  reset(): void {
    this.#host.reset(this)
    this.name = ''
    this.databaseIndex = 0
    this.account = this.#host.defaultUser
    this.noEvict = false
    this.noTouch = false
    this.readsFromReplica = false
    this.replyMode = 'on'
    this.protocol = 2
    this.authenticated = !this.#host.passwordRequired
  }

  unblock(how: 'timeout' | 'error'): boolean {
    return this.#host.runner.waits.unblock(this, how)
  }

  /** Runs the postponed command, and those that the client has sent meanwhile. Between commands only. */
  resume(): void {
    if (this.closing) return
    if (this.wait === undefined) this.transport.resume()
    else if (this.wait.kind === 'admission') this.#runAgain(this.wait.request, undefined)
  }

  /** As resume(), for the command whose records have arrived. */
  retry(): void {
    assert(this.wait?.kind === 'records', 'only a command that waits for records is retried')
    if (!this.closing) this.#runAgain(this.wait.read.request, this.wait.read)
  }

  #runAgain(this: Mutable<ClientSession>, request: Request, retried: ColdRead | undefined): void {
    this.wait = undefined
    this.retried = retried
    if (isToBeStaged(request)) this.#host.large.execute(this, request)
    else this.#host.execute(this, request)
    this.retried = undefined
    if (this.#hasHungUp) this.#endIfBlocked()
    if (!this.halted) this.transport.resume()
    this.#applyBackPressure()
  }

  /** Whether nothing waits to leave, so that a reply may leave at once. */
  get outputIsEmpty(): boolean {
    return this.reply.position === 0 && this.#sealed.length === 0
  }

  /** Sends the reply in the middle of a tick. Only for a reply that depends on no write. */
  sendNow(): void {
    if (!this.closed) this.transport.send(this.reply.take())
  }

  /** As sendNow(), for a chunk of a long reply. */
  sendChunk(): void {
    this.sendNow()
    if (this.transport.unsentBytes > 0) this.#host.overOutputLimit(this)
    this.#outputLeft()
  }

  /** End of a tick that waits for nothing: true when all its output has left, so that nothing is to be sealed. */
  sendAtOnce(): boolean {
    if (this.#sealed.length > 0 || this.closing || this.wait?.kind === 'output') return false
    if (!this.reply.drainTo(this.transport)) return false
    this.enlisted = false
    this.#outputLeft()
    return true
  }

  /** End of a tick: takes out the tick's output. */
  seal(): SealedOutput {
    this.enlisted = false
    this.#sealedBytes += this.reply.position
    const { longReply } = this
    const starts = longReply?.awaited === true ? undefined : longReply
    if (starts !== undefined) starts.awaited = true
    const last = this.closing && longReply === undefined
    const sealed = { chunks: this.reply.take(), released: false, last, starts }
    this.#sealed.push(sealed)
    return sealed
  }

  /** Sealed output waits for its release. */
  get hasHeldOutput(): boolean {
    return this.#sealed.length > 0
  }

  /** Keeps back all output that is not sealed yet, until the result is released. */
  barrier(): SealedOutput {
    const barrier = { chunks: [], released: false, last: false, starts: undefined }
    this.#sealed.push(barrier)
    return barrier
  }

  /** Sends `error`, if any, in place of everything behind `barrier`, and disconnects. False if that was done before. */
  abortAt(barrier: SealedOutput, error: string | undefined): boolean {
    const at = this.#sealed.indexOf(barrier)
    if (at < 0 || this.closed) return false
    const chunks = error === undefined ? [] : [Buffer.from(`-${error}\r\n`)]
    const last = { chunks, released: false, last: true, starts: undefined }
    this.#sealed.splice(at, Infinity, last)
    this.#sealedBytes = this.#sealed.flatMap(output => output.chunks).reduce((sum, { length }) => sum + length, 0)
    this.reply.truncate(0)
    this.close('after-reply')
    this.release(last)
    return true
  }

  /** `output` may leave as soon as everything sealed before it has. */
  release(output: SealedOutput): void {
    output.released = true
    while (!this.closed && this.#sealed.length > 0 && this.#sealed[0].released) this.#send(this.#sealed.shift()!)
  }

  #send({ chunks, last, starts }: SealedOutput): void {
    if (chunks.length > 0) {
      for (let i = 0; i < chunks.length; i++) this.#sealedBytes -= chunks[i].length
      this.transport.send(chunks)
    }
    if (last) this.transport.endAfterSend()
    else if (this.transport.unsentBytes > 0) this.#host.overOutputLimit(this)
    if (this.transport.unsentBytes > 0) this.#host.noteUnsent(this)
    this.#outputLeft()
    starts?.start()
  }
}

function isToBeStaged(request: Request): request is LargeRequest {
  if (request.large === undefined) return false
  for (const argument of request.large.values()) if (argument.staged === undefined) return true
  return false
}

/** A client with more unsent output runs no further command. It gets less while the memory for replies is short. */
const UNSENT_BYTES_MAX = 1024 * 1024
/** An estimate of a client's memory without its buffers. */
const SESSION_BYTES = 2048
/** A watched key or a subscription, its name included. */
const NAME_BYTES = 120
