// Huffman coding with the code that a block begins with: see native/src/storage/huffman.h.

import { addon } from './addon.js'

export const CODE_BYTES = 128
export const CODE_BITS_MAX = 12
/** What huffmanEncode() may write beyond the length of its source. */
export const ENCODING_SLACK_BYTES = 16

/** Encodes source[from, to) into `block` at `at`. Returns the length of that, or 0 or less if it is not shorter. */
export const huffmanEncode = addon.huffmanEncode

/** Decodes source[from, to) into target[0, length). Returns 0, or less if it is not an encoding of so many bytes. */
export const huffmanDecode = addon.huffmanDecode
