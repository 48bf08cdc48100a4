// Table constructors and the implicit `arg` table with the results of Lua 5.1.
//
// Both interpreters find the length of a table with holes by the same search of its array part, but LuaJIT makes that
// part larger when a constructor has constants or ends in a call or `...`. Such constructors are rewritten.
#pragma once

#include <string>
#include <string_view>

#include <lua.hpp>

namespace millrace {

// `source` must compile. Line numbers are kept. Returns an empty string if there is nothing to rewrite.
std::string RewriteConstructors(std::string_view source);

// Adds the functions that rewritten code calls to the string library, which is on the top. Code reaches them through
// a string, whatever its environment and locals are, and they do not show when the library is enumerated.
void AddConstructorFunctions(lua_State* L);

}  // namespace millrace
