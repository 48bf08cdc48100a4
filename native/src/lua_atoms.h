// Numbers for the short arguments that scripts give again and again: names of commands, keys and fields. By its number
// TypeScript finds the string that it made of one, and its hash, without going through the bytes (src/resp/atoms.ts).
// A cache of fixed size that forgets by overwriting. What was seen once has no number yet: most such never come again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>

#include "lua_board.h"

namespace millrace {

class Atoms {
 public:
  // The numbers given since the call before keep their meaning until this is called again.
  void BeginCall() { call_++; }

  // Below kAtoms; 0 for none. Clears known[number] when that number gets another meaning.
  uint32_t NumberOf(const char* bytes, size_t length, uint8_t* known) {
    if (length > kBytesMax) return 0;
    const uint32_t number = Hash(bytes, length);
    Slot& slot = slots_[number];
    if (slot.length == length && memcmp(slot.bytes, bytes, length) == 0) {
      slot.call = call_;
      return number;
    }
    if (slot.call == call_) return 0;
    known[number] = 0;
    slot.length = static_cast<uint8_t>(length);
    memcpy(slot.bytes, bytes, length);
    return 0;
  }

 private:
  static constexpr size_t kBytesMax = 59;
  struct alignas(64) Slot {
    uint32_t call;
    uint8_t length;
    char bytes[kBytesMax];
  };

  template <typename Word>
  static uint64_t Read(const char* at) {
    Word word;
    memcpy(&word, at, sizeof(word));
    return word;
  }

  static uint32_t Hash(const char* bytes, size_t length) {
    constexpr uint64_t kOdd = 0x9e3779b97f4a7c15;
    uint64_t hash = length;
    if (length >= 8) {
      for (size_t at = 0; at + 8 < length; at += 8) hash = (hash ^ (hash >> 29) ^ Read<uint64_t>(bytes + at)) * kOdd;
      hash ^= Read<uint64_t>(bytes + length - 8);
    } else if (length >= 4) {
      hash += Read<uint32_t>(bytes) << 32 | Read<uint32_t>(bytes + length - 4);
    } else {
      for (size_t at = 0; at < length; at++) hash = hash << 8 | Read<uint8_t>(bytes + at);
    }
    return static_cast<uint32_t>(((hash ^ (hash >> 32)) * kOdd) >> (64 - kAtomBits));
  }

  uint32_t call_ = 0;
  Slot slots_[kAtoms] = {};
};

}  // namespace millrace
