// Gives IDs to the short strings that scripts pass as arguments repeatedly: names of commands, keys and fields. By its
// ID, TypeScript finds a string and its hash without reading the bytes (src/resp/intern-table.ts).
//
// It is a two-way set-associative cache, keyed by the string's address: Lua stores equal strings once, and the table
// keeps them from being collected. A string gets an ID only when it is seen a second time, since most never are.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>

#include <lua.hpp>

#include "lua/lua_control_block.h"

namespace millrace {

class InternTable {
 public:
  // The longest string, encoded as a RESP bulk string.
  static constexpr size_t kBulkBytesMax = 80;

  // Forgets all strings, which may then be collected. Also before the first use; may raise.
  void Reset(lua_State* L);

  // The IDs that are found or assigned from now on stay valid until the next BeginCall().
  void BeginCall() { call_++; }

  // The ID of the Lua value with that address, or 0.
  uint16_t Find(const void* address) {
    if (address == nullptr) return 0;
    uint16_t id = FirstIdOf(address);
    if (slots_[id].kept != address && slots_[++id].kept != address) return 0;
    slots_[id].call = call_;
    return id;
  }

  // Writes up to kBulkBytesMax bytes, and returns how many of them are the bulk. `length` is that of the string.
  size_t CopyBulk(uint16_t id, uint8_t* to, size_t* length) const {
    const size_t bulk_bytes = slots_[id].bulk_bytes;
    *length = slots_[id].length;
    memcpy(to, bulks_[id], kShortBytes);
    if (bulk_bytes > kShortBytes) memcpy(to + kShortBytes, bulks_[id] + kShortBytes, kBulkBytesMax - kShortBytes);
    return bulk_bytes;
  }

  // Records a sighting of the string at `index`, which has no ID. Clears known[id] if it gets one. May raise.
  void Note(lua_State* L, int index, size_t length, const uint8_t* bulk, size_t bulk_bytes, uint8_t* known);

 private:
  static constexpr size_t kShortBytes = 32;
  static_assert(kBulkBytesMax <= UINT8_MAX && kInternedMax <= UINT16_MAX && kInternedMax % 2 == 0);

  struct Slot {
    const void* kept;
    const void* seen;
    uint32_t call;
    uint8_t length;
    uint8_t bulk_bytes;
  };

  // The first of its two slots, which is even and never 0.
  static uint16_t FirstIdOf(const void* address) {
    const uint64_t hash = (reinterpret_cast<uintptr_t>(address) * 0x9e3779b97f4a7c15) >> 32;
    return static_cast<uint16_t>(2 + 2 * ((hash * (kInternedMax / 2 - 1)) >> 32));
  }

  uint32_t call_ = 0;
  Slot slots_[kInternedMax] = {};
  uint8_t bulks_[kInternedMax][kBulkBytesMax];
};

}  // namespace millrace
