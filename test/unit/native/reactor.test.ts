import { once } from 'node:events'
import { closeSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { setImmediate as iteration } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { listenTcp, socketAddress } from '../../../src/native/nonblocking-socket.js'
import { Reactor, Watch, type SocketHandler } from '../../../src/native/reactor.js'
import { sendBuffers } from '../../../src/native/socket-send.js'

/** Writes down what it hears, in one list for all sockets of a test. */
class Recorder implements SocketHandler {
  slot = -1
  onReceived: (() => void) | undefined
  constructor(
    readonly name: string,
    readonly heard: string[],
  ) {}
  received(bytes: Buffer, from: number, to: number): void {
    this.heard.push(`${this.name} received ${bytes.toString('latin1', from, to)}`)
    this.onReceived?.()
  }
  ended(): void {
    this.heard.push(`${this.name} ended`)
  }
  broke(): void {
    this.heard.push(`${this.name} broke`)
  }
  writable(): void {
    this.heard.push(`${this.name} writable`)
  }
}

interface Pair {
  /** Node's end. */
  readonly peer: Socket
  readonly fd: number
  readonly user: Recorder
}

/** A reactor with one socket for each name; all at the other end of a socket of Node's. */
async function start(t: Test, ...names: string[]) {
  const heard: string[] = []
  const reactor = new Reactor({ turnBegins: () => void heard.push('('), turnEnds: () => void heard.push(')') })
  const listening = listenTcp('127.0.0.1', 0, 511)
  const port = Number(socketAddress(listening, 'own').split(':')[1])
  const accepted: number[] = []
  const listeningSlot = reactor.addListener(listening, fd => accepted.push(fd))
  const dial = (): Socket => {
    const peer = connect(port, '127.0.0.1').on('error', () => {})
    t.teardown(() => peer.destroy())
    return peer
  }
  const open = async (): Promise<{ peer: Socket; fd: number }> => {
    const peer = dial()
    await once(peer, 'connect')
    while (accepted.length === 0) await iteration()
    return { peer, fd: accepted.pop()! }
  }
  const pairs: Pair[] = []
  for (const name of names) {
    const { peer, fd } = await open()
    const user = new Recorder(name, heard)
    user.slot = reactor.add(fd, user)
    t.equal(user.slot, pairs.length + 1, 'slots are counted up')
    pairs.push({ peer, fd, user })
  }
  heard.length = 0
  t.teardown(async () => {
    for (const fd of accepted) closeSync(fd)
    reactor.stop()
    await iteration()
  })
  return { heard, reactor, pairs, accepted, listeningSlot, dial, open }
}

/** Waits until something was heard; fails the test rather than wait for ever. */
async function until(t: Test, heard: string[], what: string): Promise<void> {
  for (let iterations = 0; !heard.includes(what); iterations++) {
    if (iterations > 1_000_000) return void t.fail(`never heard: ${what}, but ${heard.join(', ')}`)
    await iteration()
  }
}

t.test('nothing is heard of a socket until it is watched', async t => {
  const { heard, reactor, pairs } = await start(t, 'a')
  pairs[0].peer.write('one')
  for (let i = 0; i < 20; i++) await iteration()
  t.same(heard, [])
  reactor.watch(pairs[0].user.slot, Watch.Read)
  await until(t, heard, 'a received one')
  t.same(heard, ['(', 'a received one', ')'])
})

t.test('what lies ready at several sockets is reported in one iteration', async t => {
  const { heard, reactor, pairs } = await start(t, 'a', 'b', 'c')
  for (const { peer, user } of pairs) await new Promise<unknown>(resolve => peer.write(user.name, resolve))
  for (const { user } of pairs) reactor.watch(user.slot, Watch.Read)
  await until(t, heard, 'c received c')
  t.equal(heard.filter(word => word === '(').length, 1)
  t.equal(heard.length, 5)
})

t.test('a user may have the rest of the iteration reported from inside its call', async t => {
  const { heard, reactor, pairs } = await start(t, 'a', 'b')
  for (const { peer } of pairs) await new Promise(resolve => peer.write('x', resolve))
  for (const { user } of pairs) {
    user.onReceived = () => {
      reactor.dispatch()
      heard.push(`${user.name} done`)
    }
    reactor.watch(user.slot, Watch.Read)
  }
  await until(t, heard, ')')
  t.match(heard.join(), /^\(,(a received x,b received x,b done,a done|b received x,a received x,a done,b done),\)$/)
})

t.test('after its close a socket is not heard of, even in the same iteration', async t => {
  const { heard, reactor, pairs } = await start(t, 'a', 'b')
  for (const { peer } of pairs) await new Promise(resolve => peer.write('x', resolve))
  for (const [i, { user }] of pairs.entries()) {
    user.onReceived = () => void reactor.close(pairs[1 - i].user.slot)
    reactor.watch(user.slot, Watch.Read)
  }
  await until(t, heard, ')')
  t.equal(heard.length, 3, `one of the two: ${heard.join()}`)
})

t.test('an end is reported once, a reset breaks', async t => {
  const { heard, reactor, pairs } = await start(t, 'a', 'b')
  for (const { user } of pairs) reactor.watch(user.slot, Watch.Read)
  pairs[0].peer.end('last')
  await until(t, heard, 'a ended')
  for (let i = 0; i < 20; i++) await iteration()
  t.equal(heard.filter(word => word === 'a ended').length, 1)
  pairs[1].peer.resetAndDestroy()
  await until(t, heard, 'b broke')
})

t.test('a full socket is writable when the peer has read', async t => {
  const { heard, reactor, pairs } = await start(t, 'a')
  const [{ peer, fd, user }] = pairs
  peer.pause()
  const chunk = Buffer.alloc(1 << 20)
  while (sendBuffers(fd, [chunk]) > 0);
  reactor.watch(user.slot, Watch.Write)
  for (let i = 0; i < 20; i++) await iteration()
  t.same(heard, [])
  peer.resume()
  await until(t, heard, 'a writable')
  reactor.watch(user.slot, Watch.None)
})

t.test('a slot is used again only in a later iteration', async t => {
  const { reactor, pairs, open } = await start(t, 'a')
  const [second, third] = [await open(), await open()]
  const [{ user }] = pairs
  reactor.close(user.slot)
  t.equal(reactor.add(second.fd, user), user.slot + 1)
  await iteration()
  await iteration()
  t.equal(reactor.add(third.fd, user), user.slot)
})

t.test('a burst of connections is accepted over several iterations, and at once on request', async t => {
  const { heard, reactor, accepted, dial } = await start(t)
  const counts: number[] = []
  heard.push = word => (word === ')' ? counts.push(accepted.length) : 0)
  for (let i = 0; i < 50; i++) dial()
  while (accepted.length < 50) await iteration()
  t.ok(
    counts.every((count, i) => count - (counts[i - 1] ?? 0) <= 16),
    counts.join(),
  )
  const iterations = counts.length
  for (let i = 0; i < 50; i++) dial()
  // Node connects in the next tick, which comes before the event loop goes on.
  await new Promise(resolve => process.nextTick(resolve))
  while (accepted.length < 100) reactor.acceptNow()
  t.equal(counts.length, iterations)
})

t.test('a listening socket that is closed refuses clients', async t => {
  const { reactor, listeningSlot, dial } = await start(t)
  reactor.close(listeningSlot)
  await t.rejects(once(dial(), 'connect'), { code: 'ECONNREFUSED' })
})

t.test('what is no socket is refused', async t => {
  const { reactor } = await start(t)
  t.ok(reactor.add(1_000_000, new Recorder('none', [])) < 0)
  t.ok(reactor.addListener(1_000_000, () => t.fail()) < 0)
})

t.test('an iteration takes a bounded number of bytes, and whoever had to wait comes first in the next', async t => {
  const names = ['a', 'b', 'c', 'd', 'e']
  const { reactor, pairs } = await start(t, ...names)
  const iterations: { name: string; bytes: number }[][] = []
  const totals = new Map(names.map(name => [name, 0]))
  const each = 400_000
  let left = each * names.length
  const over = new Promise<void>(resolve => {
    for (const { user } of pairs) {
      user.received = (_bytes, from, to) => {
        iterations.at(-1)!.push({ name: user.name, bytes: to - from })
        totals.set(user.name, totals.get(user.name)! + to - from)
        left -= to - from
        if (left === 0) resolve()
      }
    }
  })
  const heard = pairs[0].user.heard
  heard.push = (...words) => {
    if (words[0] === '(') iterations.push([])
    return words.length
  }
  for (const { peer } of pairs) peer.write(Buffer.alloc(each))
  for (const { user } of pairs) reactor.watch(user.slot, Watch.Read)
  await over
  t.same([...totals.values()], [each, each, each, each, each])
  t.ok(Math.max(...iterations.map(iteration => iteration.reduce((sum, { bytes }) => sum + bytes, 0))) <= 64 * 1024)
  // While all of them send, none is heard twice before each was heard once.
  const order = iterations.flat().map(({ name }) => name)
  const first = names.map(name => order.indexOf(name))
  t.ok(Math.max(...first) < 2 * names.length, `first heard at ${first} of ${order.length}`)
})

t.test('an iteration that has used up its time hears no further socket', async t => {
  const { heard, reactor, pairs } = await start(t, 'a', 'b', 'c')
  for (const { peer } of pairs) await new Promise(resolve => peer.write(Buffer.alloc(3000), resolve))
  let count = 0
  for (const { user } of pairs) {
    user.received = () => {
      heard.push(String(++count))
      for (const overMs = performance.now() + 3; performance.now() < overMs;);
    }
    reactor.watch(user.slot, Watch.Read)
  }
  await until(t, heard, '3')
  t.equal(heard.join(''), '(1)(2)(3)')
})

t.test('of many busy sockets an iteration is reported of some only, and all have theirs', async t => {
  const { heard, reactor, pairs } = await start(t, ...Array.from({ length: 400 }, (_, i) => String(i)))
  for (const { user } of pairs) reactor.watch(user.slot, Watch.Write)
  for (const { user } of pairs) await until(t, heard, `${user.name} writable`)
  t.ok(heard.indexOf(')') < 200)
  t.equal(new Set(heard.filter(word => word.length > 1).slice(0, 400)).size, 400, 'none twice before each once')
})

t.test('a connection does not wait behind many busy sockets', async t => {
  const { heard, reactor, pairs, accepted, dial } = await start(t, ...Array.from({ length: 400 }, (_, i) => String(i)))
  for (const { user } of pairs) reactor.watch(user.slot, Watch.Write)
  await until(t, heard, ')')
  heard.length = 0
  dial()
  while (accepted.length === 0) await iteration()
  t.same(heard.filter(word => word === '(').length, 1)
})

t.test('what had to wait is heard though nothing else wakes the loop, and so is an end behind the bytes', async t => {
  const { heard, reactor, pairs } = await start(t, 'a', 'b', 'c')
  for (const { peer } of pairs) await new Promise<void>(resolve => peer.end(Buffer.alloc(3000), resolve))
  const ends = pairs.map(({ user }) => new Promise<void>(resolve => (user.ended = resolve)))
  for (const { user } of pairs) {
    user.received = (_bytes, from, to) => {
      heard.push(String(to - from))
      for (const overMs = performance.now() + 3; performance.now() < overMs;);
    }
    reactor.watch(user.slot, Watch.Read)
  }
  await Promise.all(ends)
  t.equal(heard.filter(word => word === '3000').length, 3)
})
