// Streams with chunks, for the fixtures from version 13 on.

import type { Redis } from 'ioredis'
import { run } from './workload.js'

const KEYS = ['packed', 'paged']

/** Stores a packed stream with chunks and a paged one that has adopted them, and journals more changes of both. */
export async function writeChunks(client: Redis): Promise<void> {
  const add = async (key: string, from: number, to: number): Promise<void> => {
    for (let i = from; i <= to; i++) await run(client, `XADD ${key} ${i}-1 f ${`value-${i}-`.repeat(50)}`)
  }
  for (const key of KEYS) {
    await add(key, 1, 100)
    await run(client, `XTRIM ${key} MINID 3`, `XGROUP CREATE ${key} g 0`, 'SAVE')
  }
  await run(client, 'CONFIG SET packed-max-bytes 0', 'XGROUP CREATE paged h 0', 'SAVE')
  for (const key of KEYS) {
    await add(key, 101, 110)
    await run(client, `XDEL ${key} 50-1`, `XREADGROUP GROUP g c COUNT 5 STREAMS ${key} >`)
  }
}

export function chunkValuesOf(client: Redis): Promise<unknown[]> {
  return Promise.all(KEYS.flatMap(key => [run(client, `XRANGE ${key} - +`), run(client, `XPENDING ${key} g`)]))
}
