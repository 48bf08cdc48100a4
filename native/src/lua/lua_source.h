// Text of a script as LuaJIT must see it to behave as Lua 5.1 does.
#pragma once

#include <string_view>

#include <lua.hpp>

namespace millrace {

// Three differences are adapted, on the same lines, so that line numbers stay:
// - In Lua 5.1 an unknown escape in a string ("\x", "\q") is the character itself; LuaJIT has \x, \u and \z or refuses.
// - LuaJIT's tail calls of C functions leave no trace of the caller, and an error in `return redis.call(…)` would not
//   know its line. Where one value is all that is wanted, the call is put into parentheses, which makes it ordinary.
// - LuaJIT has literals (1LL, 2i) of types that scripts must not have; they are made malformed.
// Returns `source` when there is nothing to adapt; else the new text, kept alive by a userdata pushed on the stack.
std::string_view AdaptSource(lua_State* L, std::string_view source);

bool IsNameByte(char c);
// Of the long string that `text` begins with, or 0. One that is not closed takes all of the text.
size_t LongStringLength(std::string_view text);

}  // namespace millrace
