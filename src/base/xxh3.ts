// Redis' hash function. It is loaded on first use, which keeps a second addon out of the startup time.

import { createRequire } from 'node:module'

let addon: typeof import('@node-rs/xxhash') | undefined

export function xxh3(): NonNullable<typeof addon>['xxh3'] {
  return (addon ??= createRequire(import.meta.url)('@node-rs/xxhash') as NonNullable<typeof addon>).xxh3
}
