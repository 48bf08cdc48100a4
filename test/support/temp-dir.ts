// Temporary folders for tests; removed when the test ends.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** The part of a tap test that cleans up. */
export interface Teardown {
  teardown(fn: () => void | Promise<void>): void
}

/** A new empty folder that goes with the test `t`. */
export function tempDir(t: Teardown, name = 'millrace'): string {
  const dir = mkdtempSync(join(tmpdir(), `${name}-`))
  t.teardown(() => removeDir(dir))
  return dir
}

/** A killed server's child may still make a file before it ends. The retries of rmSync do not list the folder again. */
export function removeDir(dir: string): void {
  for (let triesLeft = 10; ; triesLeft--) {
    try {
      return rmSync(dir, { recursive: true, force: true })
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOTEMPTY' || triesLeft === 0) throw error
    }
  }
}
