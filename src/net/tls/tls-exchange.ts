// One request to another server over TLS, for MIGRATE. Runs on the TLS thread while the main thread waits.

import { connect } from 'node:tls'
import { peerCheck } from '../../config/tls-options.js'
import type { Exchange } from '../../native/peer-exchange.js'
import type { ExchangeChannel, ExchangeRequest } from './messages.js'

const HEARTBEAT_MS = 1000
const TIMER_MS_MAX = 2 ** 31 - 1
const LINE_BYTES_MAX = 64 * 1024
const LINE_FEED = 10

export function runExchange(job: ExchangeRequest & ExchangeChannel): void {
  let failed: Exchange['failed'] = 'connecting'
  const chunks: Buffer[] = []
  const beat = (): void => {
    Atomics.add(job.heartbeat, 0, 1)
    Atomics.notify(job.heartbeat, 0)
  }
  const timer = setInterval(beat, HEARTBEAT_MS)
  const finish = (): void => {
    clearInterval(timer)
    job.replyPort.postMessage({ failed, reply: Buffer.concat(chunks) })
    beat()
  }
  try {
    // A function cannot be posted to a thread; see outgoingTlsOptions.
    const socket = connect({ ...job.options, checkServerIdentity: peerCheck(job.peerNames) }, () => {
      failed = 'writing'
      socket.write(job.request, error => {
        if (!error && failed === 'writing') failed = 'reading'
      })
    })
    let lines = 0
    let lineBytes = 0
    socket.on('data', (chunk: Buffer) => {
      chunks.push(chunk)
      for (const byte of chunk) {
        if (byte === LINE_FEED) lines++
        lineBytes = byte === LINE_FEED ? 0 : lineBytes + 1
      }
      if (lines >= job.lines) failed = undefined
      if (failed === undefined || lineBytes > LINE_BYTES_MAX) socket.destroy()
    })
    socket.on('error', () => socket.destroy()).on('close', finish)
    socket.setNoDelay().setTimeout(Math.min(job.timeoutMs, TIMER_MS_MAX), () => socket.destroy())
  } catch {
    // Node throws for a host or port that cannot exist.
    finish()
  }
}
