// A full garbage collection in the test's own process, before the call returns.

import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import './own-process.js'

setFlagsFromString('--expose-gc')
export const collectNow = runInNewContext('gc') as () => void
