// Closes a socket descriptor that the addon or another thread opened.

import { closeSync } from 'node:fs'
import { Socket } from 'node:net'
import { isMainThread } from 'node:worker_threads'

/** In a worker, closeSync prints a warning for each descriptor that the worker's `fs` did not open. */
export function closeSocket(fd: number): void {
  if (isMainThread) closeSync(fd)
  else new Socket({ fd, readable: false, writable: false }).destroy()
}
