// What the latest poll of the session has said.

import type { Health } from '../../src/http/api.js'
import { Store } from './store.js'

/** Empty unless the server is a host. */
export const hostShards = new Store<readonly Health[]>([])
/** Changes with the user's permissions, so that what was refused can be tried again. */
export const rights = new Store('')
