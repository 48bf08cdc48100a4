// Loads a fixture of keys: one command a line, as a JSON array whose strings are bytes in Latin-1.

import type { Redis } from 'ioredis'
import { Connection } from '../../src/common/connection.js'
import { textOf } from '../../../test/support/sources.js'

export async function loadKeys(client: Redis, path: string): Promise<void> {
  for (const line of textOf(path).trim().split('\n')) {
    const [name, ...words] = JSON.parse(line) as [Uppercase<string>, ...string[]]
    const bytes = words.map(word => Buffer.from(word, 'latin1'))
    await Connection.borrow(client).send(name, bytes)
  }
}
