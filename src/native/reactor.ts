// Sockets without Node's streams: what arrives at all of them in one event-loop iteration comes in one callback. A read
// through a stream costs more than most of the commands that it brings.
//
// Invariants: (1) a handler gets its socket's events in order; (2) it gets none after close(); (3) received bytes are
// valid until the handler returns.

import { getSystemErrorName } from 'node:util'
import { UsageError } from '../base/errors.js'
import { addon } from './addon.js'

/** The addon's part. Handles are opaque; numbers below zero are -errno. */
export interface ReactorAddon {
  reactorOpen(onEvents: (events: number) => void, input: Buffer, events: Int32Array): unknown
  reactorAdd(handle: unknown, fd: number): number
  reactorAddListener(handle: unknown, fd: number): number
  reactorAccept(handle: unknown, slot: number): number
  reactorWatch(handle: unknown, slot: number, watched: number): void
  reactorReceiveMore(handle: unknown): number
  reactorClose(handle: unknown, slot: number): void
  reactorStop(handle: unknown): void
  reserveWatch(fd: number): number
}

/** The owner of a socket. What these methods throw ends the process. */
export interface SocketHandler {
  /** bytes[from, to) arrived; the buffer may be written to there, until this returns. */
  received(bytes: Buffer, from: number, to: number): void
  /** The peer sends nothing more. */
  ended(): void
  /** The connection broke, or the kernel refused to watch it. Only close() is left to be called. */
  broke(errno: number): void
  /** More can be sent. It is called in each iteration while it is watched for. */
  writable(): void
}

/** Takes over the descriptor of a new connection. What it throws ends the process. */
export type Acceptor = (fd: number) => void

/** Called before and after the events of one iteration. */
export interface TurnListener {
  turnBegins(): void
  turnEnds(): void
}

/** What Reactor.watch watches for. The numbers repeat native/src/net/reactor.h. */
export const Watch = { None: 0, Read: 1, Write: 2 } as const

/**
 * The input of all sockets in one iteration: a few hundred small commands, so that deep pipelines do not make it long.
 * A socket that finds no room comes first in the next.
 */
const INPUT_BYTES = 64 * 1024
const EVENTS_MAX = 4096
/** Layout of ReactorEvent in native/src/net/reactor.h, in 32-bit words. */
const EVENT = { SLOT: 0, RESULT: 1, OFFSET: 2, WORDS: 3 } as const
const WRITABLE = -(2 ** 31)
/** Per event of a listening socket. Keeps a burst of new connections from making one iteration long. */
const ACCEPTS_MAX = 16

/**
 * Call right before a socket of Node's takes over `fd` on this thread. False if the kernel refuses to watch it, which
 * Node would answer by aborting the process.
 */
export function reserveWatch(fd: number): boolean {
  return addon.reserveWatch(fd) === 0
}

export class Reactor {
  readonly #handle: unknown
  readonly #turn: TurnListener
  readonly #input = Buffer.allocUnsafeSlow(INPUT_BYTES)
  readonly #events = new Int32Array(EVENTS_MAX * EVENT.WORDS)
  readonly #handlers: (SocketHandler | undefined)[] = []
  /** By the slot of a listening socket. */
  readonly #acceptors = new Map<number, Acceptor>()
  /** The events that are not dispatched yet: [#at, #count). */
  #at = 0
  #count = 0

  constructor(turn: TurnListener) {
    this.#turn = turn
    this.#handle = addon.reactorOpen(count => this.#onEvents(count), this.#input, this.#events)
    if (typeof this.#handle === 'number') {
      throw new UsageError(`The system refuses an epoll set for the connections (${getSystemErrorName(this.#handle)}).`)
    }
  }

  /**
   * Takes over the descriptor of a connected socket; returns its slot, or -errno, and then the descriptor is closed.
   * Nothing is watched for yet.
   */
  add(fd: number, handler: SocketHandler): number {
    const slot = addon.reactorAdd(this.#handle, fd)
    if (slot >= 0) this.#handlers[slot] = handler
    return slot
  }

  /**
   * As add(), for a listening socket, whose connections are accepted from now on. While the process has no descriptor
   * left, they are closed instead.
   */
  addListener(fd: number, acceptor: Acceptor): number {
    const slot = addon.reactorAddListener(this.#handle, fd)
    if (slot >= 0) this.#acceptors.set(slot, acceptor)
    return slot
  }

  /** Accepts all waiting connections, without the event loop. */
  acceptNow(): void {
    for (const slot of this.#acceptors.keys()) this.#accept(slot, Infinity)
  }

  /** `watched` is a sum of Watch. */
  watch(slot: number, watched: number): void {
    addon.reactorWatch(this.#handle, slot, watched)
  }

  /** Closes the descriptor at once. */
  close(slot: number): void {
    this.#handlers[slot] = undefined
    this.#acceptors.delete(slot)
    addon.reactorClose(this.#handle, slot)
  }

  /** Call it after all sockets are closed. */
  stop(): void {
    addon.reactorStop(this.#handle)
  }

  /** Dispatches the remaining events of this iteration. A handler may call it to have the others served. */
  dispatch(): void {
    const events = this.#events
    while (this.#at < this.#count) {
      const at = this.#at++ * EVENT.WORDS
      const handler = this.#handlers[events[at + EVENT.SLOT]]
      if (handler === undefined) {
        this.#accept(events[at + EVENT.SLOT], ACCEPTS_MAX)
        continue
      }
      const result = events[at + EVENT.RESULT]
      const offset = events[at + EVENT.OFFSET]
      if (result > 0) handler.received(this.#input, offset, offset + result)
      else if (result === 0) handler.ended()
      else if (result === WRITABLE) handler.writable()
      else handler.broke(-result)
    }
  }

  /** Does nothing if the slot was closed. */
  #accept(slot: number, max: number): void {
    const acceptor = this.#acceptors.get(slot)
    if (acceptor === undefined) return
    for (let count = 0; count < max; count++) {
      const fd = addon.reactorAccept(this.#handle, slot)
      if (fd < 0) return
      acceptor(fd)
    }
  }

  #onEvents(count: number): void {
    this.#at = 0
    this.#count = count
    this.#turn.turnBegins()
    while (this.#at < this.#count) {
      this.dispatch()
      this.#count = addon.reactorReceiveMore(this.#handle)
    }
    this.#turn.turnEnds()
  }
}
