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

// Returns the bytes written, or `room` or more if it has stopped for lack of room.
size_t EncodePart(const Tables& tables, const uint8_t* source, size_t length, uint8_t* target, size_t room) {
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
  for (; at + kWordsAtOnce <= length && written < room; at += kWordsAtOnce) put(at, kWordsAtOnce);
  if (at < length && written < room) put(at, length - at);
  return written + (bits > 0 ? 1 : 0);
}

struct PartReader {
  const uint8_t* source;
  size_t bytes;
  size_t bit = 0;

  // At most kWordsAtOnce symbols. Beyond the end it reads zeros.
  void Take(const Tables& tables, uint8_t* target, size_t count) {
    uint64_t bits = 0;
    const size_t byte = bit / 8;
    if (byte + sizeof(bits) <= bytes) std::memcpy(&bits, source + byte, sizeof(bits));
    else if (byte < bytes) std::memcpy(&bits, source + byte, bytes - byte);
    bits = be64toh(bits) << (bit % 8);
    size_t taken = 0;
    for (size_t i = 0; i < count; i++) {
      const unsigned entry = tables.symbols[bits >> (64 - kBitsMax)];
      target[i] = static_cast<uint8_t>(entry >> 8);
      bits <<= entry & 63;
      taken += entry & 63;
    }
    bit += taken;
  }

  // How far the reader may advance while a whole 64-bit word still lies ahead.
  size_t SafeBytes() const { return bytes - std::min(bytes, bit / 8 + 1 + sizeof(uint64_t)); }

  // Whether the part ends with these `count` symbols.
  bool TakeRest(const Tables& tables, uint8_t* target, size_t count) {
    for (; count >= kWordsAtOnce; count -= kWordsAtOnce, target += kWordsAtOnce) Take(tables, target, kWordsAtOnce);
    Take(tables, target, count);
    return (bit + 7) / 8 == bytes;
  }
};

// Decodes kWordsAtOnce symbols of each part in each step, without bounds checks. The positions are local variables and
// the symbols are stored as one word, so that the four chains of lookups stay in registers and overlap.
void TakeSideBySide(const Tables& tables, PartReader (&readers)[kParts], uint8_t* target, size_t each, size_t steps) {
  const uint8_t* const source = readers[0].source;
  size_t bit[kParts];
  for (size_t part = 0; part < kParts; part++) {
    bit[part] = static_cast<size_t>(readers[part].source - source) * 8 + readers[part].bit;
  }
  for (; steps > 0; steps--, target += kWordsAtOnce) {
#pragma GCC unroll 4
    for (size_t part = 0; part < kParts; part++) {
      uint64_t bits;
      std::memcpy(&bits, source + bit[part] / 8, sizeof(bits));
      bits = be64toh(bits) << (bit[part] % 8);
      uint32_t symbols = 0, entries = 0;
#pragma GCC unroll 4
      for (size_t i = 0; i < kWordsAtOnce; i++) {
        const uint32_t entry = tables.symbols[bits >> (64 - kBitsMax)];
        symbols |= (entry >> 8) << (8 * i);
        bits <<= entry & 63;
        entries += entry;
      }
      bit[part] += entries & 63;
      symbols = htole32(symbols);
      std::memcpy(target + part * each, &symbols, sizeof(symbols));
    }
  }
  for (size_t part = 0; part < kParts; part++) {
    readers[part].bit = bit[part] - static_cast<size_t>(readers[part].source - source) * 8;
  }
}

}  // namespace

bool HuffmanTables::Load(const uint8_t* wanted) {
  std::memcpy(code, wanted, kHuffmanCodeBytes);
  is_valid = is_lz4 = std::all_of(code, code + kHuffmanCodeBytes, [](uint8_t pair) { return pair == 0; });
  if (is_lz4) return true;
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

size_t HuffmanEncode(const uint8_t* code, const uint8_t* source, size_t length, uint8_t* target) {
  const Tables* const found = TablesOf(code);
  if (found == nullptr) return 0;
  const Tables& tables = *found;
  if (tables.is_lz4) {
    const int bytes = static_cast<int>(length);
    return static_cast<size_t>(
        LZ4_compress_default(reinterpret_cast<const char*>(source), reinterpret_cast<char*>(target), bytes, bytes - 1));
  }
  const size_t parts = length < kPartedBytesMin ? 1 : kParts;
  const size_t each = length / parts;
  size_t written = parts == 1 ? 0 : kPartSizesBytes;
  for (size_t part = 0; part < parts && written < length; part++) {
    const bool is_last = part + 1 == parts;
    const size_t count = is_last ? length - part * each : each;
    const size_t bytes = EncodePart(tables, source + part * each, count, target + written, length - written);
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
  if (length < kPartedBytesMin) return PartReader{source, source_bytes}.TakeRest(tables, target, length);
  if (source_bytes < kPartSizesBytes) return false;
  PartReader readers[kParts] = {};
  for (size_t part = 0, at = kPartSizesBytes; part < kParts; at += readers[part++].bytes) {
    const size_t bytes = part + 1 == kParts ? source_bytes - at : source[2 * part] << 8 | source[2 * part + 1];
    if (bytes > source_bytes - at) return false;
    readers[part] = {source + at, bytes};
  }
  const size_t each = length / kParts;
  size_t done = 0;
  // The number of steps that need no bounds check, given that a step consumes at most six bytes of a part.
  const auto safe_steps = [&] {
    size_t steps = (each - done) / kWordsAtOnce;
    for (const PartReader& reader : readers) steps = std::min(steps, reader.SafeBytes() / kStepBytesMax);
    return steps;
  };
  for (size_t steps = safe_steps(); steps > 0; steps = safe_steps()) {
    TakeSideBySide(tables, readers, target + done, each, steps);
    done += steps * kWordsAtOnce;
  }
  for (; done + kWordsAtOnce <= each; done += kWordsAtOnce) {
    for (size_t part = 0; part < kParts; part++) readers[part].Take(tables, target + part * each + done, kWordsAtOnce);
  }
  for (size_t part = 0; part < kParts; part++) {
    const size_t count = part + 1 == kParts ? length - part * each : each;
    if (!readers[part].TakeRest(tables, target + part * each + done, count - done)) return false;
  }
  return true;
}

}  // namespace millrace
