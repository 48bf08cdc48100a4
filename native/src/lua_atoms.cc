#include "lua_atoms.h"

namespace millrace {

// The registry has the strings by their numbers, in a table under the address of the cache.
void Atoms::Reset(lua_State* L) {
  lua_pushlightuserdata(L, this);
  lua_newtable(L);
  lua_rawset(L, LUA_REGISTRYINDEX);
  memset(slots_, 0, sizeof(slots_));
}

void Atoms::Note(lua_State* L, int index, size_t length, const uint8_t* bulk, size_t bulk_bytes, uint8_t* known) {
  const void* address = lua_topointer(L, index);
  const uint16_t number = NumberOf(address);
  Slot& slot = slots_[number];
  if (number == 0 || bulk_bytes > kBulkBytesMax || slot.call == call_) return;
  if (slot.seen != address) {
    slot.seen = address;
    return;
  }
  // First, since there may be no memory to keep the new one.
  slot.kept = nullptr;
  lua_pushlightuserdata(L, this);
  lua_rawget(L, LUA_REGISTRYINDEX);
  lua_pushvalue(L, index);
  lua_rawseti(L, -2, number);
  lua_pop(L, 1);
  slot = {address, nullptr, 0, static_cast<uint8_t>(length), static_cast<uint8_t>(bulk_bytes)};
  memcpy(bulks_[number], bulk, bulk_bytes);
  known[number] = 0;
}

}  // namespace millrace
