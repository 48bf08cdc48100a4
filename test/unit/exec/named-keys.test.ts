import t from 'tap'
import { commandTable } from '../../../src/commands/all-commands.js'
import { namedKeys } from '../../../src/exec/named-keys.js'
import { requestOf } from '../../../src/resp/request.js'

t.test('keys come with their databases, and with whether they change', async t => {
  const table = commandTable()
  for (const [line, expected] of [
    ['SUNIONSTORE to a b', '3:to! 3:a 3:b'],
    ['XREADGROUP GROUP g c STREAMS a b > >', '3:a! 3:b!'],
    ['MOVE a 5', '3:a! 5:a!'],
    ['COPY a db REPLACE', '3:a 3:db!'],
    ['COPY a b replace db 1', '3:a 1:b!'],
    ['SWAPDB 0 1', ''],
  ]) {
    const request = requestOf(line.split(' '))
    const keys = namedKeys(table.lookup(request)!, request, 3)
    t.equal(keys.map(key => `${key.database}:${key.name}${key.written ? '!' : ''}`).join(' '), expected, line)
  }
})
