// Writes store-3.tar.br: a data directory whose replay was interrupted inside a transaction.
// Usage: node --import tsx test/compatibility/formats/generate-inside-record.ts FILE

import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Checkpoints } from '../../../src/storage/checkpoint/checkpoint.js'
import { Store } from '../../../src/storage/store.js'
import { startInProcess } from '../../support/in-process.js'
import { pack } from './archive.js'

using root = mkdtempDisposableSync(join(tmpdir(), 'fixture-'))
const dir = root.path
const owner = { teardown: (): void => undefined }

const writer = await startInProcess(owner, dir, { hashMaxListpackEntries: 1 })
const client = await writer.connect()
await client.lines([
  'MULTI',
  'INCR counter',
  `SET long ${'v'.repeat(40_000)}`,
  'INCR counter',
  'HSET hash a 1 b 2',
  'EXEC',
])
await writer.server.close({ save: false, now: true })

// One checkpoint inside the record, and none after it.
Store.prototype.needsCheckpointAt = ({ effect }): boolean => effect !== undefined
Checkpoints.prototype.wantSoon = function (this: Checkpoints): void {
  if (this.completed === 0) setImmediate(() => this.wantNow())
}
const reader = await startInProcess(owner, dir)
await reader.server.close({ save: false, now: true })
pack(dir, process.argv[2])
