// The child process that loads a primary's RDB file for a full sync.

import { childMain } from '../../runtime/child-process.js'
import type { ImportJob } from '../../replication/import-process.js'
import { withRuntimeTuning } from '../../runtime/tuning.js'
import { importFiles } from './import-files.js'

await childMain<ImportJob>(async ({ file, dir, settings }, { write, warn }) => {
  const { streamDatabase, skipped } = await withRuntimeTuning(settings.runtimeTuning === true, () =>
    importFiles([file], dir, { settings, keepExpired: true }),
  )
  for (const [what, count] of Object.entries(skipped)) warn(`The full sync skipped ${what}: ${count}`)
  write(Buffer.from(String(streamDatabase)))
})
