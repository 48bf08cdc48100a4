// The TLS thread: runs handshakes and relays decrypted traffic for the sockets that the main thread hands over.

import { Socket } from 'node:net'
import { parentPort, workerData } from 'node:worker_threads'
import type { MessagePort } from 'node:worker_threads'
import { reserveWatch } from '../../native/reactor.js'
import { closeSocket } from '../close-socket.js'
import { Handshakes } from './handshakes.js'
import type { FromWorker, NewClient, ToWorker } from './messages.js'
import { relay } from './relay.js'
import { runExchange } from './tls-exchange.js'

/** How long a client may take to read its last replies after the server has closed its connection, or has stopped. */
const LINGER_MS = 60_000
const STOP_LINGER_MS = 1000
const UNWATCHED = 'the kernel refuses to watch another socket'

const port = workerData as MessagePort
const clients = new Map<number, { socket: Socket; established: boolean }>()
let handshakes: Handshakes

function post(message: FromWorker): void {
  port.postMessage(message)
}

function accept({ id, networkFd, plaintextFd }: NewClient): void {
  const failed = (reason: string): void => {
    clients.delete(id)
    closeSocket(plaintextFd)
    post({ kind: 'failed', id, reason })
  }
  if (!reserveWatch(networkFd)) {
    closeSocket(networkFd)
    return failed(UNWATCHED)
  }
  const network = new Socket({ fd: networkFd })
  clients.set(id, { socket: network, established: false })
  handshakes.begin(network, {
    secure(socket, userNames) {
      if (!reserveWatch(plaintextFd)) {
        socket.destroy()
        return failed(UNWATCHED)
      }
      clients.set(id, { socket, established: true })
      socket.on('close', () => clients.delete(id))
      relay(socket, plaintextFd)
      post({ kind: 'secure', id, userNames })
    },
    failed,
  })
}

/** A relay whose client does not read never gets as far as the end of the server's output. */
function closeWithin(id: number, ms: number): void {
  const client = clients.get(id)
  if (client === undefined) return
  const timer = setTimeout(() => client.socket.destroy(), client.established ? ms : 0)
  client.socket.on('close', () => clearTimeout(timer))
}

port.on('message', (message: ToWorker) => {
  switch (message.kind) {
    case 'configure':
      handshakes = new Handshakes(message.settings)
      return
    case 'accept':
      return accept(message)
    case 'release':
      return closeWithin(message.id, LINGER_MS)
    case 'exchange':
      return runExchange(message)
    case 'stop':
      for (const id of clients.keys()) closeWithin(id, STOP_LINGER_MS)
      // The thread exits when its last socket has closed.
      port.close()
  }
})
parentPort!.postMessage('ready')
