// Indexes and copies the items of a page (src/storage/pages/item-page.ts) in bulk. An item is the lengths of its key
// and its value, as varints, followed by both.
#pragma once

#include <cstddef>
#include <cstdint>

namespace millrace {

// An item's place is the four bytes of its key after the prefix that all keys of the page share, then its offset.
constexpr size_t kPlaceWords = 2;

// Copies items to `to`, in the order of `places`. Returns the bytes written, or -1 if an item does not lie within
// `length` bytes or the items need more than `room`.
int64_t GatherItems(const uint8_t* bytes, size_t length, const uint32_t* places, size_t count, uint8_t* to,
                    size_t room);

// Fills in `places`, and returns the length of the shared prefix. Returns -1 unless the bytes are exactly `count` items
// in ascending order of key.
int64_t PlaceItems(const uint8_t* bytes, size_t length, uint32_t* places, size_t count);

}  // namespace millrace
