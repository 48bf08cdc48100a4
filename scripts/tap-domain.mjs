// Takes the place of async-hook-domain in the compiled tap, and charges an uncaught error to the test that caused it.
// The original enters every promise in two tables and watches for its collection, which doubles the time of a test
// that sends many commands.

import { createHook, executionAsyncResource } from 'node:async_hooks'

// tap makes a domain in one scope of an AsyncResource and runs the test in a later scope. AsyncLocalStorage forgets a
// store between those scopes, so the resource itself holds the domain.
const DOMAIN = Symbol('domain')
const current = () => executionAsyncResource()[DOMAIN]
createHook({ init: (id, type, triggerId, resource) => void (resource[DOMAIN] = current()) }).enable()
let root

export class Domain {
  parent = current()
  isDestroyed = false

  constructor(onerror) {
    this.onerror = onerror
    root ??= this
    executionAsyncResource()[DOMAIN] = this
  }

  destroy() {
    this.isDestroyed = true
  }
}

process.on('uncaughtException', (error, origin) => {
  // The test expects it.
  if (process.listenerCount('uncaughtException') > 1) return
  let domain = current() ?? root
  while (domain?.isDestroyed) domain = domain.parent
  if (domain === undefined) throw error
  domain.onerror(error, origin)
})
