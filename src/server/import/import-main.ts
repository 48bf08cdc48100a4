// The child process that loads a primary's RDB file for a full sync.

import { childMain } from '../../runtime/child-process.js'
import type { ImportJob, ImportResult } from '../../replication/import-process.js'
import { withRuntimeTuning } from '../../runtime/tuning.js'
import { SourceError } from './file-loader.js'
import { importFiles } from './import-files.js'

await childMain<ImportJob>(async ({ file, dir, settings }, { write, warn }) => {
  let result: ImportResult
  try {
    const { streamDatabase, skipped } = await withRuntimeTuning(settings.runtimeTuning === true, () =>
      importFiles([file], dir, { settings, origin: 'primary' }),
    )
    for (const [what, count] of Object.entries(skipped)) warn(`The full sync skipped ${what}: ${count}`)
    result = { streamDatabase }
  } catch (error) {
    if (!(error instanceof SourceError)) throw error
    result = { rejection: error.message }
  }
  write(Buffer.from(JSON.stringify(result)))
})
