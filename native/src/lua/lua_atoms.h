// Numbers for the short strings that scripts give as arguments again and again: names of commands, keys and fields. By
// its number TypeScript finds the string that it made of one, and its hash, without going through the bytes
// (src/resp/atoms.ts). A cache of fixed size that forgets by overwriting. An address has two places in it: with one,
// two of a script's words might push each other out in every run.
//
// Lua has each string once, so it is known by its address while it is kept from being collected. What was seen once
// has no number yet: most such never come again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>

#include <lua.hpp>

#include "lua/lua_board.h"

namespace millrace {

class Atoms {
 public:
  // Of a string as a bulk of RESP.
  static constexpr size_t kBulkBytesMax = 80;

  // Forgets all strings, which may then be collected. Also before the first use; may raise.
  void Reset(lua_State* L);

  // The numbers found since the call before keep their meaning until this is called again.
  void BeginCall() { call_++; }

  // Of the Lua value with that address, below kAtoms; 0 for none.
  uint16_t Find(const void* address) {
    if (address == nullptr) return 0;
    uint16_t number = NumberOf(address);
    if (slots_[number].kept != address && slots_[++number].kept != address) return 0;
    slots_[number].call = call_;
    return number;
  }

  // Writes up to kBulkBytesMax bytes, and returns how many of them are the bulk. `length` is that of the string.
  size_t CopyBulk(uint16_t number, uint8_t* to, size_t* length) const {
    const size_t bulk_bytes = slots_[number].bulk_bytes;
    *length = slots_[number].length;
    memcpy(to, bulks_[number], kShortBytes);
    if (bulk_bytes > kShortBytes) memcpy(to + kShortBytes, bulks_[number] + kShortBytes, kBulkBytesMax - kShortBytes);
    return bulk_bytes;
  }

  // The string at `index` has no number. Clears known[number] when it gets one; may raise.
  void Note(lua_State* L, int index, size_t length, const uint8_t* bulk, size_t bulk_bytes, uint8_t* known);

 private:
  static constexpr size_t kShortBytes = 32;

  struct Slot {
    const void* kept;
    const void* seen;
    uint32_t call;
    uint8_t length;
    uint8_t bulk_bytes;
  };

  // The first of its two places, which is even and never 0.
  static uint16_t NumberOf(const void* address) {
    const uint64_t hash = (reinterpret_cast<uintptr_t>(address) * 0x9e3779b97f4a7c15) >> 32;
    return static_cast<uint16_t>(2 + 2 * ((hash * (kAtoms / 2 - 1)) >> 32));
  }

  uint32_t call_ = 0;
  Slot slots_[kAtoms] = {};
  uint8_t bulks_[kAtoms][kBulkBytesMax];
};

}  // namespace millrace
