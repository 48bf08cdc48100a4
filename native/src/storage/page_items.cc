// Indexes and copies the items of a page (src/storage/pages/item-page.ts) in bulk. An item is the lengths of its key
// and its value, as varints, followed by both.

#include <algorithm>
#include <cstring>

#include "binding.h"

namespace millrace {
namespace {

constexpr size_t kVarintBytesMax = 5;
constexpr size_t kPrefixBytes = 4;

struct Place {
  // The four bytes of the item's key after the prefix that all keys of the page share.
  uint32_t prefix;
  uint32_t start;
};

struct Item {
  std::string_view key;
  size_t end = 0;
};

// Reads a varint at *at and moves *at behind it. False when it does not end within the bytes.
bool Varint(std::string_view bytes, size_t* at, uint64_t* value) {
  *value = 0;
  for (size_t i = 0; *at < bytes.size() && i < kVarintBytesMax; i++) {
    const uint8_t byte = bytes[(*at)++];
    *value |= uint64_t{byte & 0x7fu} << (7 * i);
    if (byte < 0x80) return true;
  }
  return false;
}

// The item at `at`. False when it does not lie within the bytes.
bool ItemAt(std::string_view bytes, size_t at, Item* item) {
  uint64_t key = 0;
  uint64_t value = 0;
  if (!Varint(bytes, &at, &key) || !Varint(bytes, &at, &value)) return false;
  if (key > bytes.size() - at || value > bytes.size() - at - key) return false;
  *item = {{bytes.data() + at, key}, at + key + value};
  return true;
}

// Bytes [skip, skip + 4) of the key as a number, missing ones zero.
uint32_t Prefix(std::string_view key, size_t skip) {
  uint32_t prefix = 0;
  for (size_t i = skip; i < skip + kPrefixBytes; i++) prefix = prefix << 8 | (i < key.size() ? uint8_t(key[i]) : 0);
  return prefix;
}

// Copies items to `to` at `at`, in the order of `places`. Returns the offset behind them, or -EINVAL if an item does
// not lie within `bytes` or the items have no room.
int64_t GatherItems(std::string_view bytes, std::span<Place> places, size_t count, Bytes to, size_t at) {
  if (count > places.size() || at > to.size()) return -EINVAL;
  for (const Place& place : places.first(count)) {
    Item item;
    if (!ItemAt(bytes, place.start, &item)) return -EINVAL;
    const size_t size = item.end - place.start;
    if (size > to.size() - at) return -EINVAL;
    memcpy(&to[at], &bytes[place.start], size);
    at += size;
  }
  return static_cast<int64_t>(at);
}

// Fills in `places`, and returns the length of the shared prefix. Returns -EINVAL unless the bytes are exactly `count`
// items in ascending order of key.
int64_t PlaceItems(std::string_view bytes, std::span<Place> places, size_t count) {
  if (count > places.size()) return -EINVAL;
  Item first;
  Item last;
  for (size_t i = 0; i < count; i++) {
    Item item;
    if (!ItemAt(bytes, last.end, &item) || (i > 0 && item.key <= last.key)) return -EINVAL;
    if (i == 0) first = item;
    places[i].start = static_cast<uint32_t>(last.end);
    last = item;
  }
  if (last.end != bytes.size()) return -EINVAL;
  const size_t skip = std::ranges::mismatch(first.key, last.key).in1 - first.key.begin();
  for (Place& place : places.first(count)) {
    Item item;
    ItemAt(bytes, place.start, &item);
    place.prefix = Prefix(item.key, skip);
  }
  return static_cast<int64_t>(skip);
}

const Exports kExports = {{"gatherItems", Bind<GatherItems>}, {"placeItems", Bind<PlaceItems>}};

}  // namespace
}  // namespace millrace
