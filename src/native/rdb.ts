// The byte loops of Redis' RDB format, from native/src/rdb/.

import { addon } from './addon.js'

export interface RdbAddon {
  /** Continues the checksum in `sum`: eight bytes, little-endian. */
  updateCrc64(bytes: Uint8Array, sum: Uint8Array): number
  /** See lzf.cc. `offsets` holds those of input and output, and is advanced. Negative for malformed input. */
  expandLzf(input: Uint8Array, output: Uint8Array, offsets: Uint32Array): number
  /** See stream_node.cc. Returns a NODE_RESULT. */
  unpackStreamNode(listpack: Uint8Array, output: Uint8Array, index: Uint32Array): number
}

export const NODE_RESULT = { OK: 0, OUTPUT_FULL: 1, INDEX_FULL: 2, MALFORMED: 3 } as const
/** Word offsets in the index: its first record has LIVE and DELETED, the others FIELDS_FROM and PAIRS. */
export const NODE_INDEX = { END: 4, LIVE: 5, DELETED: 6, FIELDS_FROM: 5, PAIRS: 6, WORDS: 7 } as const

export const { updateCrc64, expandLzf, unpackStreamNode }: RdbAddon = addon
