// The entries of a stream's page (src/storage/pages/wire-entry.ts): where they begin, and their IDs.
#pragma once

#include <cstddef>
#include <cstdint>

namespace millrace {

// Of an entry: the four halves of its ID, most significant first, then its offset.
constexpr size_t kEntryWords = 5;

// Fills in `words`. False unless bytes[from, to) are exactly `count` entries with ascending IDs.
bool PlaceEntries(const uint8_t* bytes, size_t from, size_t to, uint32_t* words, size_t count);

}  // namespace millrace
