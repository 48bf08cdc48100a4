// The output of an encoder. Unlike a luaL_Buffer, it leaves the top of Lua's stack free for walking through tables.
#pragma once

#include <cstring>

#include "lua/lua_stack.h"

namespace millrace {

// Begins on the C stack and moves into a userdata when it grows, so that Lua errors free it.
class Output {
 public:
  // Pushes one value, which must stay where it is.
  explicit Output(lua_State* state) : L(state), index_(lua_gettop(state) + 1) { lua_pushnil(L); }

  // Returns room for `more` bytes. EndAt() says how much of it was written.
  char* Reserve(size_t more) {
    if (used_ + more > capacity_) Grow(more);
    return bytes_ + used_;
  }
  void EndAt(const char* end) { used_ = static_cast<size_t>(end - bytes_); }

  void Put(char byte) {
    *Reserve(1) = byte;
    used_++;
  }
  void Put(std::string_view text) {
    memcpy(Reserve(text.size()), text.data(), text.size());
    used_ += text.size();
  }
  void PushResult() const { lua_pushlstring(L, bytes_, used_); }

  lua_State* const L;

 private:
  void Grow(size_t more) {
    while (capacity_ < used_ + more) capacity_ *= 2;
    bytes_ = static_cast<char*>(memcpy(lua_newuserdata(L, capacity_), bytes_, used_));
    lua_replace(L, index_);
  }

  const int index_;
  char first_[1024];
  char* bytes_ = first_;
  size_t used_ = 0;
  size_t capacity_ = sizeof(first_);
};

}  // namespace millrace
