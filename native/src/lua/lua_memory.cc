#include "lua/lua_memory.h"

namespace millrace {

void LuaMemory::Attach(lua_State* L, lua_Alloc allocate, void* user) {
  allocate_ = lua_getallocf(L, &allocate_user_);
  used_bytes_ = static_cast<size_t>(lua_gc(L, LUA_GCCOUNT, 0)) * 1024 + static_cast<size_t>(lua_gc(L, LUA_GCCOUNTB, 0));
  lua_setallocf(L, allocate, user);
}

void LuaMemory::Detach(lua_State* L) {
  Trim();
  lua_setallocf(L, allocate_, allocate_user_);
}

void* LuaMemory::Resize(void* block, size_t old_bytes, size_t new_bytes) {
  if (block == nullptr) old_bytes = 0;
  if (new_bytes == 0) {
    used_bytes_ -= old_bytes;
    if (old_bytes == 0 || old_bytes > kSmallBytesMax || kept_bytes_ >= kKeptBytesMax) {
      return allocate_(allocate_user_, block, old_bytes, 0);
    }
    // Also a block of before Attach() has room for that: no allocator cuts finer than pointers.
    Kept*& first = kept_[Rounded(old_bytes) / kStepBytes];
    static_cast<Kept*>(block)->next = first;
    first = static_cast<Kept*>(block);
    kept_bytes_ += Rounded(old_bytes);
    return nullptr;
  }
  if (limited && new_bytes > old_bytes && used_bytes_ - old_bytes + new_bytes > bytes_max) {
    refused = true;
    return nullptr;
  }
  if (block == nullptr && new_bytes <= kSmallBytesMax) {
    Kept*& first = kept_[Rounded(new_bytes) / kStepBytes];
    if (Kept* found = first) {
      first = found->next;
      kept_bytes_ -= Rounded(new_bytes);
      used_bytes_ += new_bytes;
      return found;
    }
  }
  void* moved = allocate_(allocate_user_, block, old_bytes, Rounded(new_bytes));
  if (moved != nullptr) used_bytes_ += new_bytes - old_bytes;
  return moved;
}

void LuaMemory::Trim() {
  for (size_t steps = 1; steps <= kSmallBytesMax / kStepBytes; steps++) {
    while (Kept* block = kept_[steps]) {
      kept_[steps] = block->next;
      allocate_(allocate_user_, block, steps * kStepBytes, 0);
    }
  }
  kept_bytes_ = 0;
}

}  // namespace millrace
