#include "rdb/crc64.h"

#include <cstring>

#if defined(__x86_64__)
#include <wmmintrin.h>
#endif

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

uint64_t ByTable(uint64_t crc, const uint8_t* bytes, size_t length) {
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

#if defined(__x86_64__)
constexpr size_t kLanes = 4;
constexpr size_t kBlockBytes = kLanes * sizeof(__m128i);

// Modulo the polynomial, reflected.
constexpr uint64_t PowerOfX(size_t exponent) {
  uint64_t power = uint64_t{1} << 63;
  for (; exponent > 0; exponent--) power = (power >> 1) ^ (power & 1 ? kPolynomial : 0);
  return power;
}

// Folds each block into the next by carry-less multiplication, which leaves one block with the same checksum.
__attribute__((target("pclmul"))) uint64_t ByFolding(uint64_t crc, const uint8_t* bytes, size_t blocks) {
  // A product of reflected operands has one more factor x.
  constexpr uint64_t kLow = PowerOfX(8 * kBlockBytes + 63);
  constexpr uint64_t kHigh = PowerOfX(8 * kBlockBytes - 1);
  const __m128i factors = _mm_set_epi64x(kHigh, kLow);
  const auto* next = reinterpret_cast<const __m128i*>(bytes);
  __m128i lanes[kLanes];
  for (__m128i& lane : lanes) lane = _mm_loadu_si128(next++);
  lanes[0] ^= _mm_set_epi64x(0, crc);
  while (--blocks > 0) {
    for (__m128i& lane : lanes) {
      lane = _mm_clmulepi64_si128(lane, factors, 0x00) ^ _mm_clmulepi64_si128(lane, factors, 0x11);
      lane ^= _mm_loadu_si128(next++);
    }
  }
  return ByTable(0, reinterpret_cast<const uint8_t*>(lanes), kBlockBytes);
}
#endif

}  // namespace

uint64_t Crc64(uint64_t crc, const uint8_t* bytes, size_t length) {
#if defined(__x86_64__)
  static const bool has_instruction = __builtin_cpu_supports("pclmul") != 0;
  if (has_instruction && length >= 2 * kBlockBytes) {
    const size_t rest = length % kBlockBytes;
    return ByTable(ByFolding(crc, bytes, length / kBlockBytes), bytes + length - rest, rest);
  }
#endif
  return ByTable(crc, bytes, length);
}

}  // namespace millrace
