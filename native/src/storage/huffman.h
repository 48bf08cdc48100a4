// Huffman coding of packed records, each by itself, with the code that their block begins with. The bytes are described
// in docs/format/packed.md.
#pragma once

#include <cstddef>
#include <cstdint>

namespace millrace {

// A code is the length of each byte value's code word, in four bits.
constexpr size_t kHuffmanCodeBytes = 128;
// What HuffmanEncode may write beyond `length` bytes.
constexpr size_t kHuffmanSlackBytes = 16;

// Returns the number of bytes written, or 0 if that would not be below `length`, or the code is not a complete one.
size_t HuffmanEncode(const uint8_t* code, const uint8_t* source, size_t length, uint8_t* target);

// False unless `source` holds exactly `length` code words. Safe with any bytes.
bool HuffmanDecode(const uint8_t* code, const uint8_t* source, size_t source_bytes, uint8_t* target, size_t length);

}  // namespace millrace
