#include "rdb/crc64.h"

#include <cstring>

namespace millrace {
namespace {

constexpr uint64_t kPolynomial = 0x95ac9329ac4bc9b5;
constexpr size_t kStride = 16;

// entries[k][i] is the checksum of byte i followed by k zero bytes.
struct Tables {
  uint64_t entries[kStride][256] = {};

  constexpr Tables() {
    for (size_t i = 0; i < 256; i++) {
      uint64_t crc = i;
      for (size_t k = 0; k < kStride; k++) {
        for (int bit = 0; bit < 8; bit++) crc = (crc >> 1) ^ (crc & 1 ? kPolynomial : 0);
        entries[k][i] = crc;
      }
    }
  }
};

const Tables kTables;

}  // namespace

uint64_t Crc64(uint64_t crc, const uint8_t* bytes, size_t length) {
  const auto& table = kTables.entries;
  for (; length >= kStride; bytes += kStride, length -= kStride) {
    uint64_t word = 0;
    std::memcpy(&word, bytes, 8);
    word ^= crc;
    crc = 0;
    for (size_t i = 0; i < 8; i++) crc ^= table[7 - i][bytes[8 + i]] ^ table[15 - i][(word >> (8 * i)) & 255];
  }
  for (; length > 0; length--) crc = (crc >> 8) ^ table[0][(crc ^ *bytes++) & 255];
  return crc;
}

}  // namespace millrace
