// The child process that reads a checkpoint for a Millrace replica. Leaving removed data out takes blocking reads.

import { childMain } from '../runtime/child-process.js'
import { readStoreFile } from '../storage/lmdb/read-store-file.js'
import type { StoreFile } from '../storage/lmdb/read-store-file.js'

const READ_BYTES = 1 << 20

await childMain<StoreFile>(async (file, { write }) => {
  for await (const chunk of readStoreFile(file, READ_BYTES)) write(chunk)
})
