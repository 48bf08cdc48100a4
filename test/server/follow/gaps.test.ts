// What a follower is told when entries or keys go, while it follows and before it resumes.

import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'
import { Follower } from './follower.js'

/** Commands, and what the next read gives. `+4` adds that entry to `s`. The stream has 1 to 3, which were read. */
const WHILE_FOLLOWED: readonly (readonly [commands: string, reply: string])[] = [
  ['XTRIM s MAXLEN 0', ''],
  ['+4; XTRIM s MINID 4', 's=4'],
  ['XADD s MAXLEN 1 4 f v', 's=4'],
  ['+4; XDEL s 3', 's=4'],
  ['+4; +5; XTRIM s MAXLEN 1', 's!=5'],
  ['XADD s MAXLEN 0 4 f v', 's!'],
  ['+4; +5; XDEL s 4', 's!=5'],
  ['+4; +5; XDEL s 5', 's!=4'],
  ['+4; +5; XGROUP CREATE s g 0; XREADGROUP GROUP g c STREAMS s >; XACK s g 5; XTRIM s MAXLEN 0 ACKED', 's!=4'],
  ['+4; XTRIM s MAXLEN 0; XSETID s 4 ENTRIESADDED 3', 's!'],
  ['XSETID s 5; +6', 's=6'],
  ['DEL s', ''],
  ['EXPIRE s 100; UNLINK s; +4', 's=4'],
  ['+4; DEL s', 's!'],
  ['+4; DEL s; +5', 's!=5'],
  ['DEL s; +4; DEL s; +5', 's!=5'],
  ['DEL s; +1', 's!'],
  ['DEL s; +2; +4', 's!=4'],
  ['RENAME s t', ''],
  ['+4; RENAME s t', 's!'],
  ['XADD t 7 f v; RENAME t s', 's=7'],
  ['+4; XADD t 7 f v; RENAME t s', 's!=7'],
  ['COPY s t; XADD t 4 f v; COPY t s REPLACE', 's!=4'],
  ['+4; MOVE s 1', 's!'],
  ['SET s text', ''],
  ['+4; SET s text', 's!'],
  ['SET s text; DEL s; +4', 's=4'],
  ['FLUSHALL', ''],
  ['DEL s; FLUSHDB; SET t 1; FLUSHDB; +4', 's=4'],
  ['+4; FLUSHALL', 's!'],
  ['+4; SELECT 1; SET t 1; FLUSHDB; SELECT 0', 's=4'],
  ['SWAPDB 0 1', ''],
  ['+4; SWAPDB 1 0', 's!'],
  ['SELECT 1; +7; SELECT 0; SWAPDB 0 1', 's=7'],
  ['SELECT 1; +1; +7; SELECT 0; SWAPDB 0 1', 's!=7'],
  ['+4; SWAPDB 0 0', 's=4'],
  ['+4; XTRIM s MAXLEN 1; DEBUG RELOAD', 's=4'],
  ['DEL s; +4; DEBUG LOADAOF', 's=4'],
]

/** Commands after entries 1 to 3 were added, the ID to follow from, and what the first read gives. */
const BEFORE_FOLLOWED: readonly (readonly [commands: string, id: string, reply: string])[] = [
  ['PING', '1-5', 's=2,3'],
  ['XTRIM s MAXLEN 2', '2', 's=3'],
  ['XTRIM s MAXLEN 1', '1', 's!=3'],
  ['XTRIM s MAXLEN 1', '0', 's!=3'],
  ['XTRIM s MAXLEN 1', '+', 's=3'],
  ['XTRIM s MAXLEN 0', '3', ''],
  ['XTRIM s MAXLEN 0', '2', 's!'],
  ['XADD s MAXLEN 1 3-1 f v', '3', 's=3'],
  ['XDEL s 2', '1', 's!=3'],
  ['XDEL s 2', '2', 's=3'],
  ['XDEL s 3', '$', ''],
  ['DEL s', '2', 's!'],
  ['DEL s', '0', ''],
  ['DEL s; +5', '2', 's!=5'],
  ['DEL s; +1', '2', 's!'],
]

const withAdds = (commands: string): string => commands.replace(/\+(\d)/g, 'XADD s $1 f v')

for (const [form, values] of [
  ['packed', {}],
  ['paged', { packedMaxBytes: 0 }],
] as const) {
  t.test(`gaps in ${form} streams`, async t => {
    const clock = new FakeClock(1_800_000_000_000)
    const node = await startInProcess(t, tempDir(t), values, undefined, { clock })
    const [reader, writer] = [new Follower(t, node), new Follower(t, node)]
    const begin = async (): Promise<void> => {
      await reader.run('RESET')
      await writer.run(withAdds('FLUSHALL; +1; +2; +3'))
    }
    const beginAtEnd = async (): Promise<void> => {
      await begin()
      await reader.run('XFOLLOW STREAMS s 0; XREADFOLLOWED')
    }
    const endsWith = async (reply: string, what: string): Promise<void> => {
      const replies = [await reader.read(), await reader.read()]
      await writer.run('DEL t; XADD t 9 f v; RENAME t s')
      t.same([...replies, await reader.read()], [reply, '', 's=9'], what)
    }

    for (const [commands, reply] of WHILE_FOLLOWED) {
      await beginAtEnd()
      await writer.run(withAdds(commands))
      await endsWith(reply, commands)
    }
    for (const [commands, id, reply] of BEFORE_FOLLOWED) {
      await begin()
      await writer.run(withAdds(commands))
      await reader.run(`XFOLLOW STREAMS s ${id}`)
      await endsWith(reply, `${commands}, then from ${id}`)
    }

    for (const [commands, reply] of [
      ['PING', ''],
      ['+4', 's!'],
    ]) {
      await beginAtEnd()
      await reader.run('PEXPIRE s 5; XREADFOLLOWED')
      await writer.run(withAdds(commands))
      clock.advance(10)
      await endsWith(reply, `expiry after ${commands}`)
    }

    await beginAtEnd()
    await writer.run('XADD s 4 f v; PEXPIRE s 5; CLIENT PAUSE 3600000 WRITE')
    clock.advance(10)
    t.equal(await reader.read(), '', 'an expired key is hidden until it may be removed')
    await writer.run('CLIENT UNPAUSE; EXISTS s')
    await endsWith('s!', 'its removal is the gap')

    await beginAtEnd()
    await writer.add('s', 4)
    await unloadEverything(node.server)
    await writer.run('DEL s')
    await endsWith('s!', 'a cold stream is deleted')

    await beginAtEnd()
    await writer.run('XTRIM s MAXLEN 1; SAVE')
    t.ok(node.server.keyspace.database(0).findEvenExpired('s')!.unloadValue())
    await writer.run('DEL s')
    await endsWith('', 'a stream that has changed and was closed is deleted, with nothing unread')

    await begin()
    await reader.run('XFOLLOW STREAMS s 3')
    await writer.run('XADD s MAXLEN 1 4 f v')
    await reader.run('XFOLLOW STREAMS s 3')
    await endsWith('s=4', 'what lies before the position counts as read, also after following from there again')

    await beginAtEnd()
    await writer.run(withAdds('+4; +5; +6; +7; +8; XDEL s 6'))
    const singly = []
    for (let i = 0; i < 4; i++) singly.push(await reader.read('COUNT', 1))
    t.same(singly, ['s!=4', 's!=5', 's!=7', 's=8'], 'a gap is reported until the position has passed it')

    await begin()
    await reader.run('XFOLLOW STREAMS s 6')
    t.equal(await reader.read(), 's!', 'a stream that ends before the ID may have been deleted')
    await writer.add('s', 4)
    t.equal(await reader.read(), '')
    await writer.add('s', 5, 7)
    t.equal(await reader.read(), 's=7')

    for (const [commands, reply] of [
      ['+7; XTRIM s MAXLEN 0; XSETID s 5', 's!'],
      ['+7; +8; XDEL s 7; XSETID s 8 MAXDELETEDID 1', 's!=8'],
    ]) {
      await begin()
      await reader.run('XFOLLOW STREAMS s 6; XREADFOLLOWED')
      await writer.run(withAdds(commands))
      await endsWith(reply, `ahead of the stream: ${commands}`)
    }

    await beginAtEnd()
    const { reply } = await reader.block()
    await writer.run(withAdds('MULTI; +4; DEL s; EXEC'))
    t.equal(await reply, 's!', 'a gap alone ends a wait')
  })
}
