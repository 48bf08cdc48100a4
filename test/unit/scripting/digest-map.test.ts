import t from 'tap'
import { DigestMap } from '../../../src/scripting/digest-map.js'

t.test(
  'digests that begin alike are told apart, in any case, from when they are set until all are cleared',
  async t => {
    const map = new DigestMap<string>()
    const [a, b] = ['a', 'b'].map(last => last.padStart(40, 'c'))
    const at = (digest: string) => map.at(Buffer.from(`$40\r\n${digest}`), 5)
    map.set(a, 'first')
    t.same([a, a, b, b].map(at), ['first', 'first', undefined, undefined])
    map.set(b, 'second')
    t.same([b, a, b.toUpperCase(), b].map(at), ['second', 'first', 'second', 'second'])
    map.clear()
    t.same([at(b), map.get(a)], [undefined, undefined])
  },
)
