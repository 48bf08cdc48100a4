// Lets rollup inline the modules of the workspace millrace-shared. Some of them are on the hot path.

import { createRequire } from 'node:module'
import { isAbsolute } from 'node:path'

const SHARED = 'millrace-shared/'

export const isExternalPackage = id => !isAbsolute(id) && !id.startsWith('.') && !id.startsWith(SHARED)

/** A rollup plugin. @param errors a module outside the bundle that supplies UsageError, so that there is one class */
export const sharedModules = errors => ({
  name: 'shared-modules',
  resolveId(id) {
    if (/\/usage-error(\.js)?$/.test(id)) return { id: errors, external: true }
    return id.startsWith(SHARED) ? createRequire(import.meta.url).resolve(id) : null
  },
})
