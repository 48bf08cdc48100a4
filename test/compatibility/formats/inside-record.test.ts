// A directory whose replay was interrupted inside a record starts. generate-inside-record.ts writes the fixture.

import { join } from 'node:path'
import t from 'tap'
import { positionOf } from '../../../src/cli/admin/directory-copy.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'
import { unpack } from './archive.js'

t.test('store 3 goes on with the next effect, under the settings of its record', async t => {
  const dir = tempDir(t)
  unpack('store-3.tar.br', dir)
  t.same(await positionOf(join(dir, 'store')), { sequence: 1, effect: 3 })
  const { server, connect } = await startInProcess(t, dir)
  const replies = await (await connect()).lines(['GET counter', 'STRLEN long', 'OBJECT ENCODING hash'])
  t.same(replies, ['$1\r\n2\r\n', ':40000\r\n', '$9\r\nhashtable\r\n'])
  await server.close({ save: true, now: true })
  t.same(await positionOf(join(dir, 'store')), { sequence: 2, effect: undefined })
})
