// Decodes the LZ4 block format, in which the lmdb package compresses values.
#pragma once

#include <cstddef>
#include <cstdint>

namespace millrace {

struct ByteSpan {
  const uint8_t* data;
  size_t length;
};

// False unless `source` decodes to exactly `length` bytes. Matches may reach back into `dictionary`.
// Safe with any bytes.
bool Lz4Decode(ByteSpan source, ByteSpan dictionary, uint8_t* target, size_t length);

}  // namespace millrace
