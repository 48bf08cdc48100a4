// Socket calls that never wait, and need neither the event loop nor Node's streams.

import { addon } from './addon.js'

/** Receives into `bytes`; returns how many, 0 at the end of the stream, or -errno (-EAGAIN, -11: no input). */
export const tryReceive = addon.tryReceive

/** Returns the descriptor of a listening socket, or -errno. An IPv6 address takes no IPv4 clients. */
export function listenTcp(ip: string, port: number, backlog: number): number {
  return addon.listenTcp(Buffer.from(ip), port, backlog)
}

/** Returns the descriptor of a listening socket, or -errno. Closing it leaves the file at `path`. */
export function listenUnix(path: string, backlog: number): number {
  return addon.listenUnix(Buffer.from(path), backlog)
}

/** Sets TCP_NODELAY, and keep-alive probes after `keepAliveS` idle seconds (0 for none). */
export const tuneSocket = addon.tuneSocket

/** '1.2.3.4:5' or '[::1]:5', of one end of a TCP connection, also after a reset; '?:0' on failure. */
export function socketAddress(fd: number, end: 'peer' | 'own'): string {
  return addon.socketAddress(fd, end === 'peer' ? 1 : 0)
}
