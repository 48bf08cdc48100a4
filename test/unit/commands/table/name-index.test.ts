import t from 'tap'
import { NameIndex } from '../../../../src/commands/table/name-index.js'

const NAMES = [
  'a',
  'get',
  'getx',
  'eval_ro',
  'zrevrank',
  'xreadgroup',
  'xreadgroups',
  'zrangebylex',
  'zrangebyxel',
  'no-evict',
]

function finderOf(names: readonly string[]): (text: string) => string | undefined {
  const index = new NameIndex<string>()
  for (const name of names) index.add(name, name)
  return text => index.find(Buffer.from(`xy${text}get`, 'latin1'), 2, text.length)
}

t.test('names of every length are found in any case, also after the index has grown', async t => {
  const names = [...NAMES, ...Array.from({ length: 500 }, (_, i) => `name${i}`)]
  const find = finderOf(names)
  t.same(names.map(find), names)
  t.same(
    names.map(name => find(name.toUpperCase())),
    names,
  )
})

t.test('a name with any one byte changed, one more or one fewer, is another', async t => {
  const find = finderOf(NAMES)
  const wrong: string[] = []
  for (const name of NAMES) {
    const others = ['', name.slice(0, -1), `${name}\0`, `\0${name}`]
    for (let at = 0; at < name.length; at++) {
      for (let byte = 0; byte < 256; byte++)
        others.push(name.slice(0, at) + String.fromCharCode(byte) + name.slice(at + 1))
    }
    const folded = (text: string) => text.replace(/[A-Z]/g, letter => letter.toLowerCase())
    wrong.push(...others.filter(other => find(other) !== NAMES.find(one => one === folded(other))))
  }
  t.same(wrong, [])
})
