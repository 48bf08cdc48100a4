// Socket calls without the event loop.

import { once } from 'node:events'
import { closeSync, readFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { getSystemErrorName } from 'node:util'
import t from 'tap'
import { listenTcp, listenUnix, tryReceive, socketAddress, tuneSocket } from '../../../src/native/nonblocking-socket.js'
import { socketPair } from '../../support/socket-pair.js'

const EAGAIN = -11
const WAITS_MAX = 15_000

function descriptorOf(of: Socket): number {
  return (of as unknown as { _handle: { fd: number } })._handle.fd
}

/** Asks again, without letting the event loop see anything first, until there is an answer; gives up after a while. */
function untilThere(ask: () => number): number {
  const nobody = new Int32Array(new SharedArrayBuffer(4))
  for (let i = 0; i < WAITS_MAX; i++) {
    const answer = ask()
    if (answer !== EAGAIN) return answer
    Atomics.wait(nobody, 0, 0, 2)
  }
  return EAGAIN
}

t.test('input and its end are received in one iteration of the event loop', async t => {
  const { far, fd } = await socketPair(t)
  const bytes = Buffer.alloc(16)
  const receive = (): number => tryReceive(fd, bytes)
  t.equal(receive(), EAGAIN)
  far.write('hello')
  t.equal(bytes.toString('latin1', 0, untilThere(receive)), 'hello')
  far.destroy()
  t.equal(untilThere(receive), 0, 'the end of the stream')
})

t.test('an address that cannot be listened on is an error', async t => {
  const fd = listenTcp('127.0.0.1', 0, 1)
  const port = Number(socketAddress(fd, 'own').split(':')[1])
  const results = [listenTcp('127.0.0.1', port, 1), listenTcp('name', 0, 1), listenUnix(`/${'x'.repeat(108)}`, 1)]
  closeSync(fd)
  t.same(results.map(getSystemErrorName), ['EADDRINUSE', 'EINVAL', 'ENAMETOOLONG'])
})

t.test('what is no socket is an error', async t => {
  t.ok(tryReceive(-1, Buffer.alloc(1)) < 0)
})

t.test('a connection tells its addresses, and is probed once it was reported to', async t => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const peer = connect(port, '127.0.0.1')
  const [[accepted]] = (await Promise.all([once(server, 'connection'), once(peer, 'connect')])) as [Socket][]
  const fd = descriptorOf(accepted)
  t.same([socketAddress(fd, 'own'), socketAddress(fd, 'peer')], [`127.0.0.1:${port}`, `127.0.0.1:${peer.localPort}`])
  t.equal(socketAddress(-1, 'peer'), '?:0')
  const hex = (number: number) => number.toString(16).toUpperCase().padStart(4, '0')
  const line = new RegExp(`0100007F:${hex(port)} 0100007F:${hex(peer.localPort!)} 01 \\S+ (\\d\\d):`)
  const timer = () => line.exec(readFileSync('/proc/net/tcp', 'latin1'))?.[1]
  tuneSocket(fd, 0)
  t.equal(timer(), '00')
  tuneSocket(fd, 2 ** 31 - 1)
  t.equal(timer(), '02', 'the kernel has a keep-alive timer for it')
  peer.destroy()
  accepted.destroy()
  server.close()
})
