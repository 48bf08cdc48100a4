#include "storage/huffman.h"

#include <endian.h>
#include <lz4.h>

#include <algorithm>
#include <cstring>
#include <memory>

namespace millrace {

namespace {

constexpr unsigned kBitsMax = HuffmanTables::kBitsMax;
constexpr size_t kCodesKept = 8;
// So many code words fit a 64-bit word beside the bits that are left of a byte.
constexpr size_t kWordsAtOnce = 4;
constexpr unsigned kPutBitsMax = 56;
constexpr size_t kStepBytesMax = kWordsAtOnce * kBitsMax / 8;

// A long record is encoded in parts, which the processor can decode side by side.
constexpr size_t kParts = 4;
constexpr size_t kPartedBytesMin = 640;
constexpr size_t kPartSizesBytes = 2 * (kParts - 1);

using Tables = HuffmanTables;

// Returns null for a code that is not complete. Records and chunks have different codes and are used in turns, so the
// tables of the last few codes are kept.
const Tables* TablesOf(const uint8_t* code) {
  struct Kept {
    Tables tables[kCodesKept];
    size_t next = 0;
  };
  thread_local const auto kept = std::make_unique<Kept>();
  for (const Tables& tables : kept->tables) {
    if (tables.is_valid && std::memcmp(tables.code, code, kHuffmanCodeBytes) == 0) return &tables;
  }
  Tables& oldest = kept->tables[kept->next++ % kCodesKept];
  return oldest.Load(code) ? &oldest : nullptr;
}

// By two symbols, the first in the low byte: their words, and in the low byte the length of those.
struct PairWords {
  uint8_t code[kHuffmanCodeBytes] = {};
  uint32_t pairs[Tables::kSymbols * Tables::kSymbols];
};

// Records and chunks are written with one code each.
const PairWords& PairWordsOf(const Tables& tables) {
  thread_local std::unique_ptr<PairWords> kept[2];
  const auto is_wanted = [&] { return kept[0] && std::memcmp(kept[0]->code, tables.code, kHuffmanCodeBytes) == 0; };
  if (!is_wanted()) std::swap(kept[0], kept[1]);
  if (is_wanted()) return *kept[0];
  if (!kept[0]) kept[0] = std::make_unique<PairWords>();
  std::memcpy(kept[0]->code, tables.code, kHuffmanCodeBytes);
  for (unsigned second = 0; second < Tables::kSymbols; second++) {
    const uint32_t length = tables.lengths[second], word = tables.words[second];
    uint32_t* const row = kept[0]->pairs + second * Tables::kSymbols;
    for (unsigned first = 0; first < Tables::kSymbols; first++) {
      row[first] = (uint32_t{tables.words[first]} << length | word) << 8 | (tables.lengths[first] + length);
    }
  }
  return *kept[0];
}

// Returns the bytes written, or `room` or more if it has stopped for lack of room.
size_t EncodePart(const Tables& tables, const uint32_t* pairs, const uint8_t* source, size_t length, uint8_t* target,
                  size_t room) {
  struct Words {
    uint64_t value;
    unsigned bits;
  };
  const auto four_at = [&](size_t at) -> Words {
    uint16_t symbols[2];
    std::memcpy(symbols, source + at, sizeof(symbols));
    const uint32_t first = pairs[le16toh(symbols[0])], second = pairs[le16toh(symbols[1])];
    return {uint64_t{first >> 8} << (second & 63) | second >> 8, (first + second) & 63};
  };
  uint64_t pending = 0;
  unsigned bits = 0;
  size_t written = 0;
  const auto put = [&](Words words) {
    pending = pending << words.bits | words.value;
    bits += words.bits;
    const uint64_t word = htobe64(pending << (64 - bits));
    std::memcpy(target + written, &word, sizeof(word));
    written += bits / 8;
    bits %= 8;
  };
  size_t at = 0;
  for (; at + 2 * kWordsAtOnce <= length && written < room; at += 2 * kWordsAtOnce) {
    const Words one = four_at(at), other = four_at(at + kWordsAtOnce);
    if (one.bits + other.bits <= kPutBitsMax) {
      put({one.value << other.bits | other.value, one.bits + other.bits});
    } else {
      put(one);
      put(other);
    }
  }
  for (; at < length && written < room; at++) put({tables.words[source[at]], tables.lengths[source[at]]});
  return written + (bits > 0 ? 1 : 0);
}

struct PartReader {
  const uint8_t* source;
  size_t bytes;
  uint8_t* target;
  uint8_t* end;
  size_t bit = 0;

  // The steps of TakeSideBySide() that stay within both buffers, with a whole 64-bit word ahead of each.
  size_t SafeSteps() const {
    const size_t safe_bytes = bytes - std::min(bytes, bit / 8 + 1 + sizeof(uint64_t));
    return std::min(safe_bytes / kStepBytesMax, static_cast<size_t>(end - target) / (2 * kWordsAtOnce));
  }

  // Whether the part ends with the last symbol. Beyond its end it reads zeros.
  bool TakeRest(const Tables& tables) {
    while (target < end) {
      uint64_t bits = 0;
      const size_t byte = bit / 8;
      if (byte + sizeof(bits) <= bytes) std::memcpy(&bits, source + byte, sizeof(bits));
      else if (byte < bytes) std::memcpy(&bits, source + byte, bytes - byte);
      bits = be64toh(bits) << (bit % 8);
      for (size_t i = 0; i < kWordsAtOnce && target < end; i++) {
        const auto symbol = static_cast<uint8_t>(tables.next[bits >> (64 - kBitsMax)] >> 16);
        const unsigned length = tables.lengths[symbol];
        *target++ = symbol;
        bits <<= length;
        bit += length;
      }
    }
    return (bit + 7) / 8 == bytes;
  }
};

// Decodes as much of each part as needs no bounds check, by kWordsAtOnce lookups in each step. The positions are local
// variables, so that the chains of lookups stay in registers and overlap.
template <size_t kCount>
void TakeSideBySide(const Tables& tables, PartReader* readers) {
  const uint8_t* const source = readers[0].source;
  for (;;) {
    size_t steps = SIZE_MAX, bit[kCount];
    uint8_t* target[kCount];
    for (size_t part = 0; part < kCount; part++) {
      steps = std::min(steps, readers[part].SafeSteps());
      bit[part] = static_cast<size_t>(readers[part].source - source) * 8 + readers[part].bit;
      target[part] = readers[part].target;
    }
    if (steps == 0) return;
    for (; steps > 0; steps--) {
#pragma GCC unroll 4
      for (size_t part = 0; part < kCount; part++) {
        uint64_t bits;
        std::memcpy(&bits, source + bit[part] / 8, sizeof(bits));
        bits = be64toh(bits) << (bit[part] % 8);
        uint32_t entries = 0;
#pragma GCC unroll 4
        for (size_t i = 0; i < kWordsAtOnce; i++) {
          const uint32_t entry = tables.next[bits >> (64 - kBitsMax)];
          const uint16_t symbols = htole16(static_cast<uint16_t>(entry >> 16));
          std::memcpy(target[part], &symbols, sizeof(symbols));
          target[part] += static_cast<uint8_t>(entry >> 8);
          bits <<= entry & 63;
          entries += entry;
        }
        bit[part] += entries & 63;
      }
    }
    for (size_t part = 0; part < kCount; part++) {
      readers[part].bit = bit[part] - static_cast<size_t>(readers[part].source - source) * 8;
      readers[part].target = target[part];
    }
  }
}

bool DecodePart(const Tables& tables, PartReader reader) {
  TakeSideBySide<1>(tables, &reader);
  return reader.TakeRest(tables);
}

}  // namespace

bool HuffmanTables::Load(const uint8_t* wanted) {
  std::memcpy(code, wanted, kHuffmanCodeBytes);
  is_valid = is_lz4 = std::all_of(code, code + kHuffmanCodeBytes, [](uint8_t pair) { return pair == 0; });
  if (is_lz4) return true;
  unsigned starts[kBitsMax + 2] = {};
  for (unsigned symbol = 0; symbol < kSymbols; symbol++) {
    const unsigned length = lengths[symbol] = (code[symbol / 2] >> (symbol % 2 == 0 ? 4 : 0)) & 15;
    if (length == 0 || length > kBitsMax) return false;
    starts[length + 1] += 1 << (kBitsMax - length);
  }
  for (unsigned length = 1; length <= kBitsMax; length++) starts[length + 1] += starts[length];
  if (starts[kBitsMax + 1] != 1 << kBitsMax) return false;
  for (unsigned symbol = 0; symbol < kSymbols; symbol++) {
    const unsigned length = lengths[symbol];
    const unsigned span = 1 << (kBitsMax - length);
    words[symbol] = static_cast<uint16_t>(starts[length] / span);
    std::fill_n(next + starts[length], span, symbol << 16 | 1 << 8 | length);
    starts[length] += span;
  }
  for (unsigned bits = 0; bits < 1 << kBitsMax; bits++) {
    const uint32_t first = next[bits], length = first & 63;
    const auto second = static_cast<uint8_t>(next[(bits << length) % (1 << kBitsMax)] >> 16);
    if (length + lengths[second] <= kBitsMax) next[bits] = first + (uint32_t{second} << 24 | 1 << 8 | lengths[second]);
  }
  return is_valid = true;
}

size_t HuffmanEncode(const uint8_t* code, const uint8_t* source, size_t length, uint8_t* target) {
  const Tables* const found = TablesOf(code);
  if (found == nullptr) return 0;
  const Tables& tables = *found;
  if (tables.is_lz4) {
    const int bytes = static_cast<int>(length);
    return static_cast<size_t>(
        LZ4_compress_default(reinterpret_cast<const char*>(source), reinterpret_cast<char*>(target), bytes, bytes - 1));
  }
  const uint32_t* const pairs = PairWordsOf(tables).pairs;
  const size_t parts = length < kPartedBytesMin ? 1 : kParts;
  const size_t each = length / parts;
  size_t written = parts == 1 ? 0 : kPartSizesBytes;
  for (size_t part = 0; part < parts && written < length; part++) {
    const bool is_last = part + 1 == parts;
    const size_t count = is_last ? length - part * each : each;
    const size_t bytes = EncodePart(tables, pairs, source + part * each, count, target + written, length - written);
    const uint16_t size = htobe16(static_cast<uint16_t>(bytes));
    if (!is_last) std::memcpy(target + 2 * part, &size, sizeof(size));
    written += bytes;
  }
  return written < length ? written : 0;
}

bool HuffmanDecode(const uint8_t* code, const uint8_t* source, size_t source_bytes, uint8_t* target, size_t length) {
  const Tables* const found = TablesOf(code);
  return found != nullptr && HuffmanDecode(*found, source, source_bytes, target, length);
}

bool HuffmanDecode(const Tables& tables, const uint8_t* source, size_t source_bytes, uint8_t* target, size_t length) {
  if (tables.is_lz4) {
    return LZ4_decompress_safe(reinterpret_cast<const char*>(source), reinterpret_cast<char*>(target),
                               static_cast<int>(source_bytes), static_cast<int>(length)) == static_cast<int>(length);
  }
  if (length < kPartedBytesMin) return DecodePart(tables, {source, source_bytes, target, target + length});
  if (source_bytes < kPartSizesBytes) return false;
  const size_t each = length / kParts;
  PartReader readers[kParts] = {};
  for (size_t part = 0, at = kPartSizesBytes; part < kParts; at += readers[part++].bytes) {
    const bool is_last = part + 1 == kParts;
    const size_t bytes = is_last ? source_bytes - at : source[2 * part] << 8 | source[2 * part + 1];
    if (bytes > source_bytes - at) return false;
    readers[part] = {source + at, bytes, target + part * each, target + (is_last ? length : (part + 1) * each)};
  }
  TakeSideBySide<kParts>(tables, readers);
  return std::ranges::all_of(readers, [&](const PartReader& reader) { return DecodePart(tables, reader); });
}

}  // namespace millrace
