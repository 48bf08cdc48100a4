#include "lua/lua_atoms.h"

namespace millrace {

// The registry has the strings by their numbers, in a table under the address of the cache.
void Atoms::Reset(lua_State* L) {
  lua_pushlightuserdata(L, this);
  lua_newtable(L);
  lua_rawset(L, LUA_REGISTRYINDEX);
  memset(slots_, 0, sizeof(slots_));
}

void Atoms::Note(lua_State* L, int index, size_t length, const uint8_t* bulk, size_t bulk_bytes, uint8_t* known) {
  if (bulk_bytes > kBulkBytesMax) return;
  const void* address = lua_topointer(L, index);
  const uint16_t first = NumberOf(address);
  // Two that come in turns must not wipe out each other's first sighting.
  const void*& seen = slots_[first].seen;
  const void*& seen_before = slots_[first + 1].seen;
  if (seen != address && seen_before != address) {
    seen_before = seen;
    seen = address;
    return;
  }
  const uint16_t number = call_ - slots_[first].call >= call_ - slots_[first + 1].call ? first : first + 1;
  Slot& slot = slots_[number];
  if (slot.call == call_) return;
  // First, since there may be no memory to keep the new one.
  slot.kept = nullptr;
  lua_pushlightuserdata(L, this);
  lua_rawget(L, LUA_REGISTRYINDEX);
  lua_pushvalue(L, index);
  lua_rawseti(L, -2, number);
  lua_pop(L, 1);
  slot = {address, slot.seen, call_, static_cast<uint8_t>(length), static_cast<uint8_t>(bulk_bytes)};
  memcpy(bulks_[number], bulk, bulk_bytes);
  known[number] = 0;
}

}  // namespace millrace
