// LZF decompression. The input is a sequence of runs, each opened by a control byte:
//   000nnnnn                    n + 1 literal bytes follow
//   nnnooooo [more] oooooooo    repeat n + 2 bytes (n = 7: plus `more`) from offset + 1 bytes back in the output

#include <cstring>

#include "binding.h"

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

// Continues at the offsets in input and output, and advances them to the first run that is incomplete or does not fit.
// Output beyond its offset is undefined. -EILSEQ for a reference to before the output's start.
int ExpandLzf(Bytes in, Bytes out, std::span<uint32_t> offsets) {
  if (offsets.size() < 2 || offsets[1] > out.size()) return -EINVAL;
  size_t at = offsets[0];
  size_t to = offsets[1];
  while (at < in.size()) {
    const size_t control = in[at];
    const size_t left = in.size() - at - 1;
    const size_t room = out.size() - to;
    if (control < kLiteralsMax) {
      const size_t length = control + 1;
      // A copy of constant size is inlined.
      if (left >= kLiteralsMax && room >= kLiteralsMax) std::memcpy(&out[to], &in[at + 1], kLiteralsMax);
      else if (left >= length && room >= length) std::memcpy(&out[to], &in[at + 1], length);
      else break;
      at += 1 + length;
      to += length;
      continue;
    }
    const size_t operands = control >> 5 == 7 ? 2 : 1;
    if (operands > left) break;
    const size_t length = (control >> 5) + 2 + (operands == 2 ? in[at + 1] : 0);
    const size_t distance = ((control & 31) << 8 | in[at + operands]) + 1;
    if (distance > to) return -EILSEQ;
    if (length > room) break;
    Repeat(&out[to], distance, length, room);
    at += 1 + operands;
    to += length;
  }
  offsets[0] = static_cast<uint32_t>(at);
  offsets[1] = static_cast<uint32_t>(to);
  return 0;
}

const Exports kExports = {{"expandLzf", Bind<ExpandLzf>}};

}  // namespace
}  // namespace millrace
