#include "storage/huffman.h"

#include <endian.h>

#include <algorithm>
#include <cstring>

namespace millrace {

namespace {

constexpr unsigned kBitsMax = 12;
constexpr unsigned kSymbols = 256;
// So many code words fit a 64-bit word beside the bits that are left of a byte.
constexpr size_t kWordsAtOnce = 4;

// Consecutive blocks mostly have the same code, so the tables of the last one are kept.
struct Tables {
  uint8_t code[kHuffmanCodeBytes] = {};
  bool is_valid = false;
  uint16_t words[kSymbols];
  uint8_t lengths[kSymbols];
  // By the next kBitsMax bits: the symbol, and below it the length of its word.
  uint16_t symbols[1 << kBitsMax];

  bool Load(const uint8_t* wanted) {
    if (std::memcmp(code, wanted, kHuffmanCodeBytes) == 0) return is_valid;
    std::memcpy(code, wanted, kHuffmanCodeBytes);
    is_valid = false;
    unsigned next[kBitsMax + 2] = {};
    for (unsigned symbol = 0; symbol < kSymbols; symbol++) {
      const unsigned length = lengths[symbol] = (code[symbol / 2] >> (symbol % 2 == 0 ? 4 : 0)) & 15;
      if (length == 0 || length > kBitsMax) return false;
      next[length + 1] += 1 << (kBitsMax - length);
    }
    for (unsigned length = 1; length <= kBitsMax; length++) next[length + 1] += next[length];
    if (next[kBitsMax + 1] != 1 << kBitsMax) return false;
    for (unsigned symbol = 0; symbol < kSymbols; symbol++) {
      const unsigned length = lengths[symbol];
      const unsigned span = 1 << (kBitsMax - length);
      words[symbol] = static_cast<uint16_t>(next[length] / span);
      std::fill_n(symbols + next[length], span, static_cast<uint16_t>(symbol << 8 | length));
      next[length] += span;
    }
    return is_valid = true;
  }
};

// The 57 or more bits from bit `at` on, the first one highest; zeros beyond the end.
uint64_t BitsAt(const uint8_t* bytes, size_t length, size_t at) {
  uint64_t word = 0;
  const size_t byte = at / 8;
  if (byte + sizeof(word) <= length) std::memcpy(&word, bytes + byte, sizeof(word));
  else if (byte < length) std::memcpy(&word, bytes + byte, length - byte);
  return be64toh(word) << (at % 8);
}

}  // namespace

size_t HuffmanEncode(const uint8_t* code, const uint8_t* source, size_t length, uint8_t* target) {
  thread_local Tables kept;
  Tables& tables = kept;
  if (!tables.Load(code)) return 0;
  uint64_t pending = 0;
  unsigned bits = 0;
  size_t written = 0;
  const auto put = [&](size_t from, size_t count) {
    uint64_t words = 0;
    unsigned added = 0;
    for (size_t i = 0; i < count; i++) {
      const uint8_t symbol = source[from + i];
      words = words << tables.lengths[symbol] | tables.words[symbol];
      added += tables.lengths[symbol];
    }
    pending = pending << added | words;
    bits += added;
    const uint64_t word = htobe64(pending << (64 - bits));
    std::memcpy(target + written, &word, sizeof(word));
    written += bits / 8;
    bits %= 8;
  };
  size_t at = 0;
  for (; at + kWordsAtOnce <= length && written < length; at += kWordsAtOnce) put(at, kWordsAtOnce);
  if (at < length && written < length) put(at, length - at);
  if (bits > 0) written++;
  return written < length ? written : 0;
}

bool HuffmanDecode(const uint8_t* code, const uint8_t* source, size_t source_bytes, uint8_t* target, size_t length) {
  thread_local Tables kept;
  Tables& tables = kept;
  if (!tables.Load(code)) return false;
  size_t bit = 0;
  const auto take = [&](size_t from, size_t count) {
    uint64_t bits = BitsAt(source, source_bytes, bit);
    for (size_t i = 0; i < count; i++) {
      const unsigned entry = tables.symbols[bits >> (64 - kBitsMax)];
      target[from + i] = static_cast<uint8_t>(entry >> 8);
      bits <<= entry & 63;
      bit += entry & 63;
    }
  };
  size_t at = 0;
  for (; at + kWordsAtOnce <= length; at += kWordsAtOnce) take(at, kWordsAtOnce);
  take(at, length - at);
  return (bit + 7) / 8 == source_bytes;
}

}  // namespace millrace
