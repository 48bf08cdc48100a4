// Every RDB file under the directory RDB_CORPUS must import to what Redis 8.8 holds after loading it (Valkey, for its
// own files), and export to the same.

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { exportTool } from '../../../src/cli/admin/export.js'
import { tempDir } from '../../support/temp-dir.js'
import { differences, imported, REDIS8, redisWith, runTool, VALKEY } from './peers.js'

const corpus = process.env.RDB_CORPUS

t.test('RDB files of other projects', { skip: corpus === undefined && 'name a directory in RDB_CORPUS' }, async t => {
  for (const name of readdirSync(corpus!, { recursive: true, encoding: 'utf8' }).filter(name =>
    name.endsWith('.rdb'),
  )) {
    const file = join(corpus!, name)
    const product = readFileSync(file, 'latin1').startsWith('VALKEY') ? VALKEY : REDIS8
    await t.test(name, { skip: product.skip }, async t => {
      const [redis, millrace] = await Promise.all([redisWith(t, product, file), imported(t, file)])
      t.same(await differences(redis, millrace, '--strict'), [])
      await millrace.stop()
      const exported = join(tempDir(t), 'export.rdb')
      await runTool(exportTool, millrace.dir, exported, '--target', product.target, '--allow-loss')
      const again = await redisWith(t, product, exported)
      t.same(await differences(redis, again, '--strict', '--allow-loss'), [])
      t.equal(await again.client.text('DEBUG', 'DIGEST'), await redis.client.text('DEBUG', 'DIGEST'))
    })
  }
})
