// Checks a run of journal records in one pass.
#pragma once

#include <cstddef>
#include <cstdint>

namespace millrace {

// Returns the length of the intact records at the start of `bytes`, which may be corrupt in any way. A record is intact
// if its checksum holds, its effects fill it, and its sequence number is the next one, counting from `first_sequence`.
// Stops once it has verified `wanted` bytes.
size_t IntactRecordBytes(const uint8_t* bytes, size_t length, uint64_t first_sequence, size_t wanted);

}  // namespace millrace
