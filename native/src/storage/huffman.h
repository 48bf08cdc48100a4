// Huffman coding of packed records, each by itself, with the code that their block begins with. The bytes are described
// in docs/format/packed.md.
#pragma once

#include <cstddef>
#include <cstdint>

namespace millrace {

// A code is the length of each byte value's code word, in four bits. A code of zeros stands for LZ4.
constexpr size_t kHuffmanCodeBytes = 128;
// What HuffmanEncode may write beyond `length` bytes.
constexpr size_t kHuffmanSlackBytes = 16;

struct HuffmanTables {
  static constexpr unsigned kBitsMax = 12;
  static constexpr unsigned kSymbols = 256;

  uint8_t code[kHuffmanCodeBytes] = {};
  bool is_valid = false;
  bool is_lz4 = false;
  uint16_t words[kSymbols];
  uint8_t lengths[kSymbols];
  // By the next kBitsMax bits, the one or two symbols whose words they hold. From the lowest byte on: the bits of those
  // words, their number, and the symbols.
  uint32_t next[1 << kBitsMax];

  // False for a code that is not complete.
  bool Load(const uint8_t* wanted);
};

// Returns the number of bytes written, or 0 if that would not be below `length`, or the code is not a complete one.
size_t HuffmanEncode(const uint8_t* code, const uint8_t* source, size_t length, uint8_t* target);

// False unless `source` holds exactly `length` code words. Safe with any bytes.
bool HuffmanDecode(const uint8_t* code, const uint8_t* source, size_t source_bytes, uint8_t* target, size_t length);
// The same with valid tables of the caller's, which allocates nothing.
bool HuffmanDecode(const HuffmanTables& tables, const uint8_t* source, size_t source_bytes, uint8_t* target,
                   size_t length);

}  // namespace millrace
