// A test file that imports this module, itself or through a helper, shares its process with no other file. A file
// needs that if it measures the process, or changes prototypes, globals, the environment or V8's flags.

import assert from 'node:assert'

assert(!/shared-process\.[jt]s$/.test(process.argv[1]), 'this test file needs a process of its own')
