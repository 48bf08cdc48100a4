// Reads the bytes of a checkpoint for a copy, without those that no live row needs. Its pages must stay in place, as
// they do while a StoreSnapshot of this process or another holds them.

import { closeSync, constants, openSync } from 'node:fs'
import { assert } from '../../base/assert.js'
import { hasCode } from '../../base/durable-file.js'
import { unlessCorrupt } from '../../base/errors.js'
import { readUncached } from '../disk/uncached-file.js'
import { CopyFilter } from './copy-filter.js'
import type { Meta } from './meta-pages.js'

export interface StoreFile {
  readonly path: string
  /** The file may be shorter, because LMDB never writes last pages that it allocated and freed in one transaction. */
  readonly bytes: number
  /** The start of the file as it was, in base64. Later checkpoints overwrite it. */
  readonly metaPages: string
  /** Undefined if the checkpoint's meta page is corrupt. */
  readonly meta: Meta | undefined
}

/**
 * Each chunk is valid until the next. A store whose trees are corrupt is read as it is, since a repair may need any
 * page.
 * @param onStep called now and then before the first chunk, while the trees are read
 */
export async function* readStoreFile(
  file: StoreFile,
  chunkBytes: number,
  onStep?: () => void,
): AsyncGenerator<Buffer, void> {
  const metaPages = Buffer.from(file.metaPages, 'base64')
  assert(metaPages.length <= chunkBytes, 'the meta pages are within the first chunk')
  using descriptors = new DisposableStack()
  const open = (isDirect: boolean): CopyFilter | undefined => {
    const flags = constants.O_RDONLY | (isDirect ? constants.O_DIRECT : 0)
    const fd = descriptors.adopt(openSync(file.path, flags), closeSync)
    return unlessCorrupt(() => file.meta && new CopyFilter(fd, file.meta, isDirect, onStep), undefined)
  }
  let filter: CopyFilter | undefined
  try {
    filter = open(true)
  } catch (error) {
    if (!hasCode(error, 'EINVAL')) throw error
    filter = open(false)
  }
  let position = 0
  for await (const chunk of readUncached(file.path, file.bytes, chunkBytes)) {
    if (position === 0) metaPages.copy(chunk)
    filter?.apply(chunk, position)
    position += chunk.length
    yield chunk
  }
}
