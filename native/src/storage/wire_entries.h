// The entries of a stream's page (src/pages/wire-entry.ts): where they begin, and their IDs.
#pragma once

#include <cstddef>
#include <cstdint>

namespace millrace {

// Of an entry: the four halves of its ID, most significant first, then its offset.
constexpr size_t kEntryWords = 5;

// Fills in the words of `count` entries that take all of bytes[from, to), with ascending IDs. False when they are not
// so, and for IDs with a part of twenty digits.
bool PlaceEntries(const uint8_t* bytes, size_t from, size_t to, uint32_t* words, size_t count);

}  // namespace millrace
