// Finds the addon and LMDB for this processor. native/build holds those of the machine that compiled or packed them,
// and a release adds native/build/arm64, with the same layout.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

// The same path from src/native/ and from dist/native/.
const own = fileURLToPath(new URL('../../native/build', import.meta.url))
const crossCompiled = join(own, process.arch)

export const NATIVE_BUILD = existsSync(crossCompiled) ? crossCompiled : own
