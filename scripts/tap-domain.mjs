// Takes the place of async-hook-domain in the compiled tap, and charges an uncaught error to the test that caused it.
// The original enters every promise in two tables and watches for its collection, which doubles the time of a test
// that sends many commands.

import { AsyncLocalStorage } from 'node:async_hooks'

const current = new AsyncLocalStorage()
let root

export class Domain {
  parent = current.getStore()
  isDestroyed = false

  constructor(onerror) {
    this.onerror = onerror
    root ??= this
    current.enterWith(this)
  }

  destroy() {
    this.isDestroyed = true
  }
}

process.on('uncaughtException', (error, origin) => {
  // The test expects it.
  if (process.listenerCount('uncaughtException') > 1) return
  let domain = current.getStore() ?? root
  while (domain?.isDestroyed) domain = domain.parent
  if (domain === undefined) throw error
  domain.onerror(error, origin)
})
