import t from 'tap'
import { InternTable } from '../../../src/resp/intern-table.js'
import { requestOf } from '../../../src/resp/request.js'

t.test('an interned string is made once, until its ID is given to other bytes', async t => {
  const numbers = Uint16Array.of(3, 0)
  const known = new Uint8Array(4)
  const internTable = new InternTable(numbers, known)
  const request = (...words: string[]) => Object.assign(requestOf(words), { internTable })
  const first = request('caf\xe9', 'once')
  t.same(
    [0, 1].map(i => first.text(i)),
    ['caf\xe9', 'once'],
  )
  t.equal(first.interned(1), undefined)
  t.equal(request('caf\xe9').interned(0), first.interned(0))
  first.interned(0)!.keyHash = 7
  known[3] = 0
  t.match(request('other').interned(0), { text: 'other', keyHash: 0 })
})
