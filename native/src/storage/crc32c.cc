#include "storage/crc32c.h"

#include <array>
#include <cstring>

#if defined(__x86_64__)
#include <nmmintrin.h>
#define CRC_TARGET __attribute__((target("sse4.2")))
#elif defined(__aarch64__)
#include <arm_acle.h>
#include <sys/auxv.h>
#define CRC_TARGET __attribute__((target("+crc")))
#endif

namespace millrace {
namespace {

constexpr uint32_t kPolynomial = 0x82f63b78;
using Tables = std::array<std::array<uint32_t, 256>, 8>;

Tables MakeTables() {
  Tables tables{};
  for (uint32_t byte = 0; byte < 256; byte++) {
    uint32_t crc = byte;
    for (int bit = 0; bit < 8; bit++) crc = (crc >> 1) ^ ((crc & 1) != 0 ? kPolynomial : 0);
    tables[0][byte] = crc;
  }
  for (size_t slice = 1; slice < tables.size(); slice++) {
    for (size_t byte = 0; byte < 256; byte++) {
      const uint32_t before = tables[slice - 1][byte];
      tables[slice][byte] = (before >> 8) ^ tables[0][before & 0xff];
    }
  }
  return tables;
}

// Eight bytes a step, each through its own table (slicing by eight).
uint32_t ByTable(uint32_t crc, const uint8_t* bytes, size_t length) {
  static const Tables tables = MakeTables();
  while (length >= 8) {
    const uint32_t low = crc ^ (uint32_t{bytes[0]} | uint32_t{bytes[1]} << 8 | uint32_t{bytes[2]} << 16 |
                                uint32_t{bytes[3]} << 24);
    crc = tables[7][low & 0xff] ^ tables[6][(low >> 8) & 0xff] ^ tables[5][(low >> 16) & 0xff] ^
          tables[4][low >> 24] ^ tables[3][bytes[4]] ^ tables[2][bytes[5]] ^ tables[1][bytes[6]] ^
          tables[0][bytes[7]];
    bytes += 8;
    length -= 8;
  }
  while (length-- > 0) crc = (crc >> 8) ^ tables[0][(crc ^ *bytes++) & 0xff];
  return crc;
}

#if defined(__x86_64__)
bool HasInstruction() { return __builtin_cpu_supports("sse4.2") != 0; }
CRC_TARGET uint64_t AddWord(uint64_t crc, uint64_t word) { return _mm_crc32_u64(crc, word); }
CRC_TARGET uint32_t AddByte(uint32_t crc, uint8_t byte) { return _mm_crc32_u8(crc, byte); }
#elif defined(__aarch64__)
bool HasInstruction() { return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0; }
CRC_TARGET uint64_t AddWord(uint64_t crc, uint64_t word) { return __crc32cd(static_cast<uint32_t>(crc), word); }
CRC_TARGET uint32_t AddByte(uint32_t crc, uint8_t byte) { return __crc32cb(crc, byte); }
#endif

#ifdef CRC_TARGET
// The instruction takes up to three cycles and can begin in each, so three lanes of this length go side by side.
constexpr size_t kLaneBytes = 256;

// What kLaneBytes zeros make of a checksum. That is linear: the sum of what they make of each of its bytes.
class LaneShift {
 public:
  LaneShift() {
    const uint8_t zeros[kLaneBytes] = {};
    for (size_t place = 0; place < 4; place++) {
      for (uint32_t byte = 1; byte < 256; byte++) {
        const uint32_t rest = byte & (byte - 1);
        auto& table = tables_[place];
        table[byte] = rest == 0 ? ByTable(byte << (8 * place), zeros, kLaneBytes) : table[rest] ^ table[byte ^ rest];
      }
    }
  }
  uint64_t operator()(uint64_t crc) const {
    return tables_[0][crc & 0xff] ^ tables_[1][(crc >> 8) & 0xff] ^ tables_[2][(crc >> 16) & 0xff] ^
           tables_[3][crc >> 24];
  }

 private:
  uint32_t tables_[4][256] = {};
};

uint64_t WordAt(const uint8_t* bytes) {
  uint64_t word;
  memcpy(&word, bytes, sizeof(word));
  return word;
}

CRC_TARGET uint32_t ByInstruction(uint32_t crc, const uint8_t* bytes, size_t length) {
  uint64_t wide = crc;
  for (; length >= 3 * kLaneBytes; bytes += 3 * kLaneBytes, length -= 3 * kLaneBytes) {
    static const LaneShift shift;
    uint64_t second = 0;
    uint64_t third = 0;
    for (size_t at = 0; at < kLaneBytes; at += 8) {
      wide = AddWord(wide, WordAt(bytes + at));
      second = AddWord(second, WordAt(bytes + kLaneBytes + at));
      third = AddWord(third, WordAt(bytes + 2 * kLaneBytes + at));
    }
    wide = shift(shift(wide) ^ second) ^ third;
  }
  for (; length >= 8; bytes += 8, length -= 8) wide = AddWord(wide, WordAt(bytes));
  crc = static_cast<uint32_t>(wide);
  while (length-- > 0) crc = AddByte(crc, *bytes++);
  return crc;
}
#endif

}  // namespace

uint32_t Crc32c(uint32_t crc, const uint8_t* bytes, size_t length) {
#ifdef CRC_TARGET
  static const bool has_instruction = HasInstruction();
  if (has_instruction) return ~ByInstruction(~crc, bytes, length);
#endif
  return ~ByTable(~crc, bytes, length);
}

}  // namespace millrace
