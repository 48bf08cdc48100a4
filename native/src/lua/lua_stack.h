// Moves C++ values to and from Lua's stack.
#pragma once

#include <string_view>

#include <lua.hpp>

namespace millrace {

// As lua_tolstring and luaL_checklstring. A zero follows the text.
inline std::string_view TextAt(lua_State* L, int index) {
  size_t length = 0;
  const char* text = lua_tolstring(L, index, &length);
  return {text, length};
}
inline std::string_view CheckText(lua_State* L, int argument) {
  size_t length = 0;
  const char* text = luaL_checklstring(L, argument, &length);
  return {text, length};
}

inline void PushValue(lua_State* L, std::string_view text) { lua_pushlstring(L, text.data(), text.size()); }
inline void PushValue(lua_State* L, lua_Number number) { lua_pushnumber(L, number); }
inline void PushValue(lua_State* L, lua_CFunction function) { lua_pushcfunction(L, function); }

// Of the table on the top.
void SetField(lua_State* L, const char* name, auto value) {
  PushValue(L, value);
  lua_setfield(L, -2, name);
}

// Pushes a table with one field.
void PushTableWith(lua_State* L, const char* name, auto value) {
  lua_createtable(L, 0, 1);
  SetField(L, name, value);
}

}  // namespace millrace
