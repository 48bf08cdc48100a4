// New connections and what arrived at sockets, without waiting and without the event loop or Node's streams.

import { addon } from './addon.js'

/** Receives into `bytes`; returns how many, 0 at the end of the stream, or -errno (-EAGAIN, -11: nothing is there). */
export type ReceiveNow = (fd: number, bytes: Uint8Array) => number
/** Returns the descriptor of a new connection, or -errno (-EAGAIN, -11: nobody waits). */
export type AcceptNow = (fd: number) => number

export const receiveNow: ReceiveNow = addon.receiveNow
export const acceptNow: AcceptNow = addon.acceptNow

/** Of a TCP connection: replies leave without delay; a peer silent for so many seconds (0: never) is probed. */
export function tuneSocket(fd: number, keepAliveS: number): void {
  addon.tuneSocket(fd, keepAliveS)
}

/** '1.2.3.4:5' or '[::1]:5', of one end of a TCP connection; '?:0' when it cannot be had, as after a reset. */
export function socketAddress(fd: number, end: 'peer' | 'own'): string {
  return addon.socketAddress(fd, end === 'peer' ? 1 : 0)
}
