// `dir` defaults to ./data, so a server that is started inside a data directory would come up empty beside the data.

import { existsSync } from 'node:fs'
import { UsageError } from '../base/errors.js'
import type { CommandLine } from '../config/command-line.js'
import { FORMAT_NAME } from '../storage/data-directory.js'

/** A directory that was named, or that an earlier start has made, is left alone. @throws UsageError */
export function refuseNestedDirectory({ directives }: CommandLine, dir: string): void {
  if (directives.some(({ name }) => name === 'dir') || existsSync(dir)) return
  if (![FORMAT_NAME, 'journal', 'store'].every(existsSync)) return
  throw new UsageError(
    `The working directory ${process.cwd()} is a data directory, but dir is not set. ` +
      'Add --dir . to use its data, or name another directory.',
  )
}
