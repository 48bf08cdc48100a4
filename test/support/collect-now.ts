// A full garbage collection in the test's own process, before the call returns.

import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

setFlagsFromString('--expose-gc')
export const collectNow = runInNewContext('gc') as () => void
