// The calls for Unix sockets and pipes that Node lacks.

import { getSystemErrorMessage } from 'node:util'
import { addon } from './addon.js'

/** Two connected, non-blocking stream sockets; undefined when the system has none left. */
export function socketPair(): readonly [number, number] | undefined {
  const fds = new Int32Array(2)
  return addon.socketPair(fds) === 0 ? [fds[0], fds[1]] : undefined
}

/** @param bytes what it holds, if the system allows that much */
export function openPipe(bytes: number): { readonly readFd: number; readonly writeFd: number } {
  const fds = new Int32Array(2)
  const result = addon.openPipe(fds, bytes)
  if (result < 0) throw new Error(`cannot open a pipe: ${getSystemErrorMessage(result)}`)
  return { readFd: fds[0], writeFd: fds[1] }
}

/** @param address a path, or '@name' in the abstract namespace @returns 0 or -errno */
export function sendDatagram(address: string, message: string): number {
  return addon.sendDatagram(Buffer.from(address.replace(/^@/, '\0')), Buffer.from(message))
}
