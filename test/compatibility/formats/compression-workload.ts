// What directory version 19 adds to pages: zstd, and bodies that fill LMDB's pages.

import type { Redis } from 'ioredis'
import { addsOf } from '../../support/events.js'
import { Seeded } from '../../support/seeded.js'
import { run } from './workload.js'

/** The same for every key, which keeps the fixture small. */
export function compressedAdds(key: string): string[] {
  return addsOf(new Seeded(19), key, 40)
}

export async function writeCompressed(client: Redis, key: string): Promise<void> {
  await run(client, 'CONFIG SET packed-max-bytes 0', `XPREFIXSET ${key}:zstd COMPRESSION ZSTD`)
  await run(client, ...compressedAdds(`${key}:zstd`), ...compressedAdds(`${key}:lz4`))
}
