import t from 'tap'
import { addon } from '../../src/native/addon.js'

t.test('the addon has what the doors ask of it', async t => {
  for (const name of ['crc32c', 'writeRecords', 'lockFile'] as const) t.type(addon[name], 'function', name)
  // The check value of CRC-32C.
  t.equal(addon.crc32c(Buffer.from('..123456789..'), 2, 11), 0xe3069283)
})
