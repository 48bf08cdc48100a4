// LZF decompression. The input is a sequence of runs, each opened by a control byte:
//   000nnnnn                    n + 1 literal bytes follow
//   nnnooooo [more] oooooooo    repeat n + 2 bytes (n = 7: plus `more`) from offset + 1 bytes back in the output
#pragma once

#include <cstddef>
#include <cstdint>

namespace millrace {

// Continues at *in_at and *out_at, and stops before the first run that is incomplete or does not fit. Output beyond
// *out_at is undefined. False for a reference to before the output's start.
bool ExpandLzf(const uint8_t* in, size_t in_length, size_t* in_at, uint8_t* out, size_t out_length, size_t* out_at);

}  // namespace millrace
