#include "lua/lua_intern_table.h"

namespace millrace {

// The registry keeps the strings alive, in a table under the address of this object.
void InternTable::Reset(lua_State* L) {
  lua_pushlightuserdata(L, this);
  lua_newtable(L);
  lua_rawset(L, LUA_REGISTRYINDEX);
  memset(slots_, 0, sizeof(slots_));
}

void InternTable::Note(lua_State* L, int index, size_t length, const uint8_t* bulk, size_t bulk_bytes, uint8_t* known) {
  if (bulk_bytes > kBulkBytesMax) return;
  const void* address = lua_topointer(L, index);
  const uint16_t first = FirstIdOf(address);
  // Two strings that alternate must not erase each other's first sighting.
  const void*& seen = slots_[first].seen;
  const void*& seen_before = slots_[first + 1].seen;
  if (seen != address && seen_before != address) {
    seen_before = seen;
    seen = address;
    return;
  }
  const uint16_t id = call_ - slots_[first].call >= call_ - slots_[first + 1].call ? first : first + 1;
  Slot& slot = slots_[id];
  if (slot.call == call_) return;
  // Cleared first, because storing the new string may raise.
  slot.kept = nullptr;
  lua_pushlightuserdata(L, this);
  lua_rawget(L, LUA_REGISTRYINDEX);
  lua_pushvalue(L, index);
  lua_rawseti(L, -2, id);
  lua_pop(L, 1);
  slot = {address, slot.seen, call_, static_cast<uint8_t>(length), static_cast<uint8_t>(bulk_bytes)};
  memcpy(bulks_[id], bulk, bulk_bytes);
  known[id] = 0;
}

}  // namespace millrace
