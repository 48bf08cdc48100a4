// Random commands on cold keys, over connections that end at random points: Millrace runs the same commands as Redis.
// HANG_UP_COUNT connections (60).

import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { splitReplies } from '../matrix/batch.js'
import { emptyKernelCache } from '../../support/cold-device.js'
import { ENDINGS, sendAndHangUp, untilClients } from '../../support/hang-up.js'
import { startInProcess } from '../../support/in-process.js'
import { startRedisServer } from '../../support/redis-server.js'
import { encodeCommand, RespClient } from '../../support/resp-client.js'
import { seeded } from '../../support/seeded.js'
import type { Seeded } from '../../support/seeded.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'
import { Generator } from './generator.js'
import type { Command } from './generator.js'
import { listing, REDIS7 } from './pair.js'

const COUNT = Number(process.env.HANG_UP_COUNT ?? 60)
t.setTimeout(120_000 + COUNT * 500)

const wire = (commands: readonly Command[]): Buffer => Buffer.concat(commands.map(encodeCommand))
const NEVER: Command = ['RPUSH', 'trail', 'never']

/** Whether a short timeout of this command could pass before the server has seen the end of the input. */
function mayBlock(command: Command): boolean {
  return /^B(L|R|Z)/i.test(String(command[0])) || command.some(word => /^BLOCK$/i.test(String(word)))
}

/** The list `trail` shows how far a connection has got, even if nobody has read its replies. */
function commandsOf(generator: Generator, connection: number): Command[] {
  const commands: Command[] = []
  for (let left = generator.rng.below(25); left >= 0; left--) {
    const sequence = [generator.next()]
    while (generator.isInSequence) sequence.push(generator.next())
    if (!sequence.some(mayBlock)) commands.push(...sequence)
    if (left % 5 === 0) commands.push(['RPUSH', 'trail', `${connection}.${left}`])
  }
  return commands
}

/** Input that changes nothing, and the number of replies to it. */
function tailOf(rng: Seeded): [Buffer, number] {
  const whole = encodeCommand(NEVER)
  return rng.pick<[Buffer, number]>([
    [Buffer.alloc(0), 0],
    [whole.subarray(0, rng.below(whole.length)), 0],
    [wire([['MULTI'], NEVER]), 2],
    [wire([['BLPOP', 'nothing', 0], NEVER]), 0],
  ])
}

t.test('connections that end at random points leave what they leave in Redis', SLOW, async t => {
  const redis = await startRedisServer([])
  t.teardown(() => redis.stop())
  const ours = await startInProcess(t, tempDir(t), { streamExactLag: false, stringRowMaxBytes: 64 })
  const observers = [await RespClient.connect(redis.port), await ours.connect()]
  t.teardown(() => observers[0].close())
  const device = emptyKernelCache(t)
  const rng = seeded()
  t.comment(`SEED=${rng.seed}`)
  const generator = new Generator(rng)
  let waited = 0
  for (let i = 0; i < COUNT && t.passing(); i++) {
    const commands = commandsOf(generator, i)
    const preludes = commands.map(command => REDIS7.before!(command))
    const sent = commands.flatMap((command, at) => [...preludes[at], command])
    const [tail, tailReplies] = tailOf(rng)
    const ending = rng.pick(ENDINGS)
    const [reference, client] = [await RespClient.connect(redis.port), await ours.connect()]
    for (const one of [reference, client]) await one.command('HELLO', 3)
    reference.send(wire(sent))
    const expected = await Promise.all(sent.map(() => reference.reply()))
    await sendAndHangUp(reference, tail, 'half-close')

    await unloadEverything(ours.server)
    device.clear()
    const replies = splitReplies(await sendAndHangUp(client, Buffer.concat([wire(sent), tail]), ending))
    await untilClients(ours.server, 1)
    if (device.fetched.length > 0) waited++

    const shown = (all: readonly Buffer[]): string[] => {
      const view = REDIS7.view()
      let at = -1
      return commands.map((command, n) => {
        const reply = all[(at += preludes[n].length + 1)]
        const text = view.textOf(command, reply)
        view.follow(command, reply)
        return text
      })
    }
    const note = { commands: listing(commands) }
    if (ending === 'half-close' && t.equal(replies.length, sent.length + tailReplies, 'all are answered', note))
      t.same(shown(replies), shown(expected), 'the replies are equal', note)
    const [theirs, mine] = await Promise.all(observers.map(one => one.lines(['LRANGE trail -9 -1', 'DBSIZE'])))
    t.same(mine, theirs, `connection ${i} ends by ${ending}`, note)
  }
  t.ok(waited > COUNT / 2, `${waited} connections waited for a reader thread`)
})
