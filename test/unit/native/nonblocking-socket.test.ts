// Reads and accepts without the event loop. The peers are processes of their own: within one process a connect need not
// have reached the kernel before the event loop runs again.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect, createServer, Socket } from 'node:net'
import type { AddressInfo, Server } from 'node:net'
import t from 'tap'
import { tryAccept, tryReceive, socketAddress, tuneSocket } from '../../../src/native/nonblocking-socket.js'

const EAGAIN = -11
const WAITS_MAX = 15_000

function descriptorOf(of: Server | Socket): number {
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

t.test('a connection is accepted and heard in one iteration of the event loop', async t => {
  const accepted: Socket[] = []
  const server = createServer(socket => void accepted.push(socket))
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const listening = descriptorOf(server)
  t.equal(tryAccept(listening), EAGAIN, 'nobody waits')
  const { port } = server.address() as AddressInfo
  const code = `const s = require('net').connect(${port}, '127.0.0.1', () => s.end('hello'))`
  const peer = spawn(process.execPath, ['-e', code], { stdio: 'ignore' })
  const gone = once(peer, 'exit')
  // All of this iteration: the peer connects, writes and ends meanwhile.
  const fd = untilThere(() => tryAccept(listening))
  t.ok(fd > 0)
  if (fd > 0) {
    const bytes = Buffer.alloc(16)
    t.equal(
      untilThere(() => tryReceive(fd, bytes)),
      5,
    )
    t.equal(bytes.toString('latin1', 0, 5), 'hello')
    t.equal(
      untilThere(() => tryReceive(fd, bytes)),
      0,
      'the end of the stream',
    )
    t.equal(accepted.length, 0, 'the event loop has not seen it')
    t.equal(tryAccept(listening), EAGAIN, 'nobody else waits')
    new Socket({ fd }).destroy()
  }
  server.close()
  peer.kill('SIGKILL')
  await gone
})

t.test('what is no socket is an error', async t => {
  t.ok(tryReceive(-1, Buffer.alloc(1)) < 0)
  t.ok(tryAccept(-1) < 0)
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
