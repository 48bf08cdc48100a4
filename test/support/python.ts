// Finds a Python interpreter that has redis-py.

import { spawnSync } from 'node:child_process'

// Debian's package is seen only by Debian's interpreter, which need not be the first on the PATH.
export const PYTHON = ['python3', '/usr/bin/python3'].find(name => spawnSync(name, ['-c', 'import redis']).status === 0)
export const skip = PYTHON === undefined && 'redis-py is not installed'
