import { readFileSync } from 'node:fs'
import t from 'tap'
import { LostEffects } from '../../../../src/cli/admin/lost-effects.js'
import { RejectedEffects } from '../../../../src/recovery/rejected-effects.js'
import { tempDir } from '../../../support/temp-dir.js'
import { encodeCommand } from '../../../support/resp-client.js'

t.test('what names a damaged key is lost, with what follows from it and no more', async t => {
  const setAside = new RejectedEffects(tempDir(t), 4)
  const effects = new LostEffects(['bad', 'quiet'], setAside)
  for (const [line, lost] of [
    ['XADD bad 1-1 field good', true],
    ['XADD good 1-1 field bad', false],
    ['XGROUP SETID bad group 0', true],
    ['XREADGROUP GROUP group c STREAMS bad >', true],
    ['XACK good group 1-1', false],
    ['SET twin early', false],
    ['COPY bad twin REPLACE', true],
    ['XDEL twin 1-1', true],
    ['COPY good bad REPLACE', true],
    ['XDEL good 1-1', false],
    ['STAGE 1 0 bad', false],
    ['STAGED 1 1 2 SET long ', false],
    ['STAGE 2 0 bytes', false],
    ['STAGED 1 2 2 SET bad ', true],
    ['SWAPDB 0 1', false],
    ['UNKNOWN good', true],
  ] as const) {
    t.equal(effects.take(Buffer.from(encodeCommand(line.split(' '))), 0), lost, line)
  }
  setAside.finish()
  t.match(readFileSync(setAside.path, 'latin1'), 'SET\r\n$3\r\nbad\r\n$5\r\nbytes', 'a staged one is whole')
  t.same(Array.from(effects.sentences()), [
    'journal: of key "bad" the last changes are set aside in set-aside-4.resp (5)',
    'journal: of key "twin" the last changes are set aside in set-aside-4.resp (2)',
    'journal: what is no command of this version is lost (1)',
  ])
})
