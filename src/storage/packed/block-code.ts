// Chooses the code of each block from samples of the records before it. Each record must be readable without the
// others. LZ4 finds the repetition in a long one, and a Huffman code shrinks short ones and encoded random bytes.

import { CODE_BITS_MAX, CODE_BYTES, ENCODING_SLACK_BYTES, huffmanEncode } from '../../native/huffman.js'
import { CELL_BYTES_MAX } from './cell-arena.js'

const SYMBOLS = 256
/** One byte in so many is counted. A prime, so that records of one length are sampled all over. */
const SAMPLE_STEP = 31
/** The first code comes early. Later ones need so many samples that chance does not make them look better. */
const SAMPLES_FIRST = 1024
const SAMPLES = 32_768
/** Readers keep the tables of few codes, so another must be clearly better. */
const GAIN_MIN = 0.015
const SAVING_MIN = 0.05
/** One record in so many is tried with LZ4, which is used if it comes this close, because it decodes faster. */
const TRIAL_STEP = 17
const LZ4_EXCESS_MAX = 0.03
/** Begins with the code that stands for LZ4. */
const trialBlock = Buffer.alloc(CODE_BYTES + CELL_BYTES_MAX + ENCODING_SLACK_BYTES)

export class BlockCode {
  /** Whether records are worth encoding with it. */
  isUseful = false
  #lengths: Uint8Array = new Uint8Array(SYMBOLS).fill(8)
  readonly #counts = new Uint32Array(SYMBOLS)
  #samples = 0
  #skip = 0
  #dueAt = SAMPLES_FIRST
  #records = 0
  #triedBytes = 0
  #lz4Bytes = 0
  #usesLz4 = false

  sample(bytes: Buffer, from: number, to: number): void {
    const counts = this.#counts
    let at = from + this.#skip
    for (; at < to; at += SAMPLE_STEP, this.#samples++) counts[bytes[at]]++
    this.#skip = at - to
    if (this.#records++ % TRIAL_STEP !== 0) return
    const encoded = huffmanEncode(bytes, from, to, trialBlock, CODE_BYTES)
    this.#triedBytes += to - from
    this.#lz4Bytes += encoded > 0 ? encoded : to - from
  }

  /** Writes the code for a new block to its start. */
  writeTo(block: Buffer): void {
    if (this.#samples >= this.#dueAt) this.#adapt()
    const lengths = this.#lengths
    if (this.#usesLz4) block.fill(0, 0, CODE_BYTES)
    else for (let i = 0; i < CODE_BYTES; i++) block[i] = (lengths[2 * i] << 4) | lengths[2 * i + 1]
  }

  #adapt(): void {
    const counts = this.#counts
    const bitsWith = (lengths: Uint8Array): number => counts.reduce((sum, count, i) => sum + count * lengths[i], 0)
    const lengths = codeLengths(counts, this.#samples)
    if (bitsWith(lengths) < bitsWith(this.#lengths) * (1 - GAIN_MIN)) this.#lengths = lengths
    const [huffmanShare, lz4Share] = [bitsWith(this.#lengths) / 8 / this.#samples, this.#lz4Bytes / this.#triedBytes]
    this.#usesLz4 = lz4Share < huffmanShare + LZ4_EXCESS_MAX
    this.isUseful = Math.min(huffmanShare, lz4Share) < 1 - SAVING_MIN
    this.#dueAt = Math.min(4 * this.#dueAt, SAMPLES)
    this.#samples = this.#records = this.#triedBytes = this.#lz4Bytes = 0
    counts.fill(0)
  }
}

/** A complete code with a word for every byte value. Rare values count as more frequent until no word is too long. */
export function codeLengths(counts: Uint32Array, total: number): Uint8Array {
  for (let floor = Math.max(total, 1) / 2 ** (CODE_BITS_MAX + 1); ; floor *= 1.5) {
    const lengths = huffmanLengths(Float64Array.from(counts, count => Math.max(count, floor)))
    if (lengths.every(length => length <= CODE_BITS_MAX)) return lengths
  }
}

/** The leaves are sorted and the inner nodes arise in order, so the lightest node heads one of the two runs. */
function huffmanLengths(frequencies: Float64Array): Uint8Array {
  const order = Array.from(frequencies.keys()).sort((a, b) => frequencies[a] - frequencies[b])
  const weights = order.map(symbol => frequencies[symbol])
  const parents = new Uint16Array(2 * SYMBOLS - 1)
  let [leaf, inner] = [0, SYMBOLS]
  const takeLightest = (): number => {
    const node = leaf < SYMBOLS && (inner === weights.length || weights[leaf] <= weights[inner]) ? leaf++ : inner++
    parents[node] = weights.length
    return weights[node]
  }
  while (weights.length < parents.length) weights.push(takeLightest() + takeLightest())
  const depths = new Uint8Array(parents.length)
  for (let node = parents.length - 2; node >= 0; node--) depths[node] = depths[parents[node]] + 1
  const lengths = new Uint8Array(SYMBOLS)
  for (const [node, symbol] of order.entries()) lengths[symbol] = depths[node]
  return lengths
}
