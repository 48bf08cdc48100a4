// What a start wants to know of all records of a segment; src/native/journal-index.ts says what it means.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace millrace {

struct IndexedRecord {
  uint32_t bytes;
  uint32_t subject;
};

// The bytes may be damaged in any way.
std::vector<IndexedRecord> IndexRecords(const uint8_t* bytes, size_t length, uint64_t first_sequence);

}  // namespace millrace
