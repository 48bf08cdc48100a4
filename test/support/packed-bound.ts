// Values of packed-max-bytes for tests that must hold in both forms of a value, and across the change of form.

import { RespClient } from './resp-client.js'
import type { Seeded } from './seeded.js'
import type { Teardown } from './temp-dir.js'

export function randomBound(rng: Seeded): number {
  return rng.pick([0, rng.below(200), rng.below(2000), 8192, 32_768, 49_152])
}

/** Returns what sets a server's bound anew. */
export async function boundSetter(t: Teardown, port: number, bound: () => number): Promise<() => Promise<void>> {
  const client = await RespClient.connect(port)
  t.teardown(() => client.close())
  return async () => {
    const reply = await client.text('CONFIG', 'SET', 'packed-max-bytes', bound())
    if (reply !== '+OK\r\n') throw new Error(reply)
  }
}
