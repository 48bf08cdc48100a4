// Converts a script's numbers to integers. Out of range a cast is undefined: x86 gives the minimum, and arm64 the
// nearest limit. These give what Redis gives on x86, so that a script has one result on every processor.
#pragma once

#include <cstdint>

#include <lua.hpp>

namespace millrace {

inline int64_t ToInt64(lua_Number number) {
  return number >= -0x1p63 && number < 0x1p63 ? static_cast<int64_t>(number) : INT64_MIN;
}

inline int32_t ToInt32(lua_Number number) {
  return number >= -0x1p31 && number < 0x1p31 ? static_cast<int32_t>(number) : INT32_MIN;
}

// Negative numbers wrap around.
inline uint64_t ToUint64(lua_Number number) {
  if (number >= 0x1p64) return 0;
  return number >= 0x1p63 ? static_cast<uint64_t>(number) : static_cast<uint64_t>(ToInt64(number));
}

// In place of luaL_checkinteger, luaL_optinteger, luaL_checkint and luaL_optint, which cast.
inline int64_t CheckInteger(lua_State* L, int argument) { return ToInt64(luaL_checknumber(L, argument)); }
inline int64_t OptInteger(lua_State* L, int argument, int absent) {
  return ToInt64(luaL_optnumber(L, argument, absent));
}
inline int CheckInt(lua_State* L, int argument) { return static_cast<int>(CheckInteger(L, argument)); }
inline int OptInt(lua_State* L, int argument, int absent) { return static_cast<int>(OptInteger(L, argument, absent)); }

}  // namespace millrace
