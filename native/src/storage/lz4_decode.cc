#include "storage/lz4_decode.h"

#include <algorithm>
#include <cstring>

namespace millrace {
namespace {

constexpr size_t kMatchBytesMin = 4;
// A length of this value in a token continues in further bytes.
constexpr size_t kLongLength = 15;
// A copy of a fixed size is one instruction, so short runs are copied with some bytes too many where there is room.
constexpr size_t kStepBytes = 16;

bool ExtendLength(const uint8_t*& in, const uint8_t* end, size_t* length) {
  if (*length != kLongLength) return true;
  while (in < end) {
    const uint8_t more = *in++;
    *length += more;
    if (more != 255) return true;
  }
  return false;
}

// The match may overlap its own output. `room` is what is left of the target.
void CopyMatch(uint8_t* out, size_t distance, size_t length, size_t room) {
  if (distance >= kStepBytes && length + kStepBytes <= room) {
    for (size_t at = 0; at < length; at += kStepBytes) std::memcpy(out + at, out + at - distance, kStepBytes);
    return;
  }
  for (const uint8_t* const from = out - distance; length > 0;) {
    const size_t bytes = std::min(length, static_cast<size_t>(out - from));
    std::memcpy(out, from, bytes);
    out += bytes;
    length -= bytes;
  }
}

}  // namespace

bool Lz4Decode(ByteSpan source, ByteSpan dictionary, uint8_t* target, size_t length) {
  const uint8_t* in = source.data;
  const uint8_t* const end = in + source.length;
  size_t done = 0;
  while (in < end) {
    const uint8_t token = *in++;
    size_t literals = token >> 4;
    if (!ExtendLength(in, end, &literals)) return false;
    const size_t readable = std::min(static_cast<size_t>(end - in), length - done);
    if (literals > readable) return false;
    if (literals <= kStepBytes && readable >= kStepBytes) std::memcpy(target + done, in, kStepBytes);
    else std::memcpy(target + done, in, literals);
    in += literals;
    done += literals;
    if (end - in < 2) return in == end && done == length;

    const size_t distance = in[0] | in[1] << 8;
    in += 2;
    size_t match = token & 15;
    if (!ExtendLength(in, end, &match)) return false;
    match += kMatchBytesMin;
    if (distance == 0 || distance > done + dictionary.length || match > length - done) return false;
    if (distance > done) {
      const size_t bytes = std::min(match, distance - done);
      std::memcpy(target + done, dictionary.data + dictionary.length - (distance - done), bytes);
      done += bytes;
      match -= bytes;
    }
    if (match > 0) CopyMatch(target + done, distance, match, length - done);
    done += match;
  }
  return false;
}

}  // namespace millrace
