// An archive restores as its writer answered, and the format page has the code's offsets.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ARCHIVE_VERSION, HEADER } from '../../../src/archive/file-format.js'
import { askAt, history } from '../../server/archive/support.js'
import { SLOW } from '../../support/slow.js'
import { textOf } from '../../support/sources.js'
import { tempDir } from '../../support/temp-dir.js'
import { fixturesOf, unpack } from './archive.js'

for (const fixture of fixturesOf('archive', ARCHIVE_VERSION)) {
  t.test(fixture, SLOW, async t => {
    const root = tempDir(t)
    unpack(fixture, root)
    const archive = join(root, 'archive')
    const { questions, states } = JSON.parse(readFileSync(join(root, 'expected.json'), 'utf8'))
    t.equal(states.length, 6)
    for (const { ms, answers } of states) t.equal(await askAt(t, archive, ms, ...questions), answers)
    t.match(await history(archive, '--key', 'jobs'), [{ command: 'XTRIM jobs MAXLEN 1' }, { command: 'FLUSHALL' }])
  })
}

t.test('the header is as documented', async t => {
  const rows = textOf('docs/format/archive.md').matchAll(/^\| (\d+) \| \S+ \| ([A-Z]+) \|/gm)
  t.same(Object.fromEntries(Array.from(rows, ([, offset, name]) => [name, Number(offset)])), HEADER)
})
