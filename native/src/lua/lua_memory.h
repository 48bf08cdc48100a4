// What an interpreter holds: counted, bounded, and with small blocks kept for their next use. A script makes all its
// functions and tables anew in each run, and LuaJIT's allocator would join each freed block to its neighbours only to
// cut it out again.
#pragma once

#include <cstddef>

#include <lua.hpp>

namespace millrace {

class LuaMemory {
 public:
  // From now on `L` asks `allocate`, which passes that on to Resize().
  void Attach(lua_State* L, lua_Alloc allocate, void* user);
  // Before lua_close: LuaJIT gives back its allocator's memory only when it finds that allocator in place.
  void Detach(lua_State* L);
  // As lua_Alloc. A script that exceeds the limit gets "not enough memory", and the server continues.
  void* Resize(void* block, size_t old_bytes, size_t new_bytes);
  // Gives back the blocks that were kept.
  void Trim();
  size_t UsedBytes() const { return used_bytes_; }

  size_t bytes_max = 0;
  // bytes_max holds: while a script runs or is compiled. What we do ourselves must work when nothing is left.
  bool limited = false;
  // A request was refused; for the host to reset.
  bool refused = false;

 private:
  static constexpr size_t kStepBytes = 8;
  static constexpr size_t kSmallBytesMax = 256;
  static constexpr size_t kKeptBytesMax = 1024 * 1024;
  struct Kept {
    Kept* next;
  };

  static size_t Rounded(size_t bytes) { return (bytes + kStepBytes - 1) / kStepBytes * kStepBytes; }

  lua_Alloc allocate_ = nullptr;
  void* allocate_user_ = nullptr;
  size_t used_bytes_ = 0;
  size_t kept_bytes_ = 0;
  // By size in steps.
  Kept* kept_[kSmallBytesMax / kStepBytes + 1] = {};
};

}  // namespace millrace
