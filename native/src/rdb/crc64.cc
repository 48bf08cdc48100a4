// CRC-64/Jones, the checksum of Redis' RDB format: reflected, starting from zero, not inverted.

#include <cstring>

#include "binding.h"

#if defined(__x86_64__)
#include <wmmintrin.h>
#define FOLD_TARGET __attribute__((target("pclmul")))
#elif defined(__aarch64__)
#include <arm_neon.h>
#include <sys/auxv.h>
#define FOLD_TARGET __attribute__((target("+crypto")))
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

// Fold() adds the carry-less products of the low halves and of the high halves.
#if defined(__x86_64__)
using Lane = __m128i;
bool HasInstruction() { return __builtin_cpu_supports("pclmul") != 0; }
Lane LaneOf(uint64_t low, uint64_t high) { return _mm_set_epi64x(high, low); }
FOLD_TARGET Lane Fold(Lane a, Lane b) { return _mm_clmulepi64_si128(a, b, 0x00) ^ _mm_clmulepi64_si128(a, b, 0x11); }
#elif defined(__aarch64__)
using Lane = uint64x2_t;
bool HasInstruction() { return (getauxval(AT_HWCAP) & HWCAP_PMULL) != 0; }
Lane LaneOf(uint64_t low, uint64_t high) { return Lane{low, high}; }
FOLD_TARGET Lane Fold(Lane a, Lane b) {
  return vreinterpretq_u64_p128(vmull_p64(a[0], b[0])) ^ vreinterpretq_u64_p128(vmull_p64(a[1], b[1]));
}
#endif

#ifdef FOLD_TARGET
constexpr size_t kLanes = 4;
constexpr size_t kBlockBytes = kLanes * sizeof(Lane);

Lane TakeLane(const uint8_t*& bytes) {
  Lane lane;
  std::memcpy(&lane, bytes, sizeof(lane));
  bytes += sizeof(lane);
  return lane;
}

// Modulo the polynomial, reflected.
constexpr uint64_t PowerOfX(size_t exponent) {
  uint64_t power = uint64_t{1} << 63;
  for (; exponent > 0; exponent--) power = (power >> 1) ^ (power & 1 ? kPolynomial : 0);
  return power;
}

// Folds each block into the next by carry-less multiplication, which leaves one block with the same checksum.
FOLD_TARGET uint64_t ByFolding(uint64_t crc, const uint8_t* bytes, size_t blocks) {
  // A product of reflected operands has one more factor x.
  constexpr uint64_t kLow = PowerOfX(8 * kBlockBytes + 63);
  constexpr uint64_t kHigh = PowerOfX(8 * kBlockBytes - 1);
  const Lane factors = LaneOf(kLow, kHigh);
  Lane lanes[kLanes];
  for (Lane& lane : lanes) lane = TakeLane(bytes);
  lanes[0] ^= LaneOf(crc, 0);
  while (--blocks > 0) {
    for (Lane& lane : lanes) lane = Fold(lane, factors) ^ TakeLane(bytes);
  }
  return ByTable(0, reinterpret_cast<const uint8_t*>(lanes), kBlockBytes);
}
#endif

uint64_t Crc64(uint64_t crc, const uint8_t* bytes, size_t length) {
#ifdef FOLD_TARGET
  static const bool has_instruction = HasInstruction();
  if (has_instruction && length >= 2 * kBlockBytes) {
    const size_t rest = length % kBlockBytes;
    return ByTable(ByFolding(crc, bytes, length / kBlockBytes), bytes + length - rest, rest);
  }
#endif
  return ByTable(crc, bytes, length);
}

int UpdateCrc64(Bytes bytes, Bytes sum) {
  uint64_t crc = 0;
  if (sum.size() != sizeof crc) return -EINVAL;
  std::memcpy(&crc, sum.data(), sizeof crc);
  crc = Crc64(crc, bytes.data(), bytes.size());
  std::memcpy(sum.data(), &crc, sizeof crc);
  return 0;
}

const Exports kExports = {{"updateCrc64", Bind<UpdateCrc64>}};

}  // namespace
}  // namespace millrace
