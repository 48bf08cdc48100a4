// Unix socket calls that Node lacks.

import { addon } from './addon.js'

/** Two connected, non-blocking stream sockets; undefined when the system has none left. */
export function socketPair(): readonly [number, number] | undefined {
  const fds = new Int32Array(2)
  return addon.socketPair(fds) === 0 ? [fds[0], fds[1]] : undefined
}

/** @param address a path, or '@name' in the abstract namespace @returns 0 or -errno */
export function sendDatagram(address: string, message: string): number {
  return addon.sendDatagram(Buffer.from(address.replace(/^@/, '\0')), Buffer.from(message))
}
