// Reads the bytes of a checkpoint whose pages a StoreSnapshot holds in place, in this process or another.

import { assert } from '../../base/assert.js'
import { readUncached } from '../disk/uncached-file.js'

/**
 * Each chunk is valid until the next. The file may be shorter than `fileBytes`, because LMDB never writes last pages
 * that it allocated and freed in one transaction; those read as zeros.
 * @param metaPages the start of the file as it was, which later checkpoints overwrite
 */
export async function* readStoreFile(
  path: string,
  fileBytes: number,
  metaPages: Buffer,
  chunkBytes: number,
): AsyncGenerator<Buffer, void> {
  assert(metaPages.length <= chunkBytes, 'the meta pages are within the first chunk')
  let isFirst = true
  for await (const chunk of readUncached(path, fileBytes, chunkBytes)) {
    if (isFirst) metaPages.copy(chunk)
    isFirst = false
    yield chunk
  }
}
