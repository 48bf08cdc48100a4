#include "rdb/lzf.h"

#include <cstring>

namespace millrace {
namespace {

constexpr size_t kLiteralsMax = 32;
constexpr size_t kWord = 16;

void Repeat(uint8_t* to, size_t distance, size_t length, size_t room) {
  const uint8_t* from = to - distance;
  if (distance >= kWord && length + kWord <= room) {
    for (size_t i = 0; i < length; i += kWord) std::memcpy(to + i, from + i, kWord);
  } else if (distance == 1) {
    std::memset(to, *from, length);
  } else {
    for (size_t i = 0; i < length; i++) to[i] = from[i];
  }
}

}  // namespace

bool ExpandLzf(const uint8_t* in, size_t in_length, size_t* in_at, uint8_t* out, size_t out_length, size_t* out_at) {
  size_t at = *in_at;
  size_t to = *out_at;
  while (at < in_length) {
    const size_t control = in[at];
    const size_t left = in_length - at - 1;
    const size_t room = out_length - to;
    if (control < kLiteralsMax) {
      const size_t length = control + 1;
      // A copy of constant size is inlined.
      if (left >= kLiteralsMax && room >= kLiteralsMax) std::memcpy(out + to, in + at + 1, kLiteralsMax);
      else if (left >= length && room >= length) std::memcpy(out + to, in + at + 1, length);
      else break;
      at += 1 + length;
      to += length;
      continue;
    }
    const size_t operands = control >> 5 == 7 ? 2 : 1;
    if (operands > left) break;
    const size_t length = (control >> 5) + 2 + (operands == 2 ? in[at + 1] : 0);
    const size_t distance = ((control & 31) << 8 | in[at + operands]) + 1;
    if (distance > to) return false;
    if (length > room) break;
    Repeat(out + to, distance, length, room);
    at += 1 + operands;
    to += length;
  }
  *in_at = at;
  *out_at = to;
  return true;
}

}  // namespace millrace
