// Stream names are stored as the server knows them, and shown to the application as its client spells them.

import type { Connection } from './connection.js'

export function withoutKeyPrefix({ keyPrefix }: Connection, key: string): string {
  return key.startsWith(keyPrefix) ? key.slice(keyPrefix.length) : key
}
