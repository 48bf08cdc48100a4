// Checks a run of journal records in one pass.
#pragma once

#include <cstddef>
#include <cstdint>

namespace millrace {

// The length of the intact records at `bytes`, whose sequence numbers go up from `first_sequence`. No record that
// begins at or beyond `wanted` is looked at. The bytes may be corrupt in any way.
size_t IntactRecordBytes(const uint8_t* bytes, size_t length, uint64_t first_sequence, size_t wanted);

}  // namespace millrace
