// Finds the code that can do without the sandbox's proxies. Each access through one leaves the interpreter's fast path,
// and a line such as redis.call('GET', KEYS[1]) has three.
//
// Code gets the real tables if its bytecode assigns no global, and loads a library's table only to read one member in
// the next instruction. It then never holds a shared table, so it cannot change one. Nearly all scripts qualify; the
// others behave the same, more slowly.
#pragma once

#include <lua.hpp>

namespace millrace {

// In a fresh state, before the sandbox. Raises Lua errors, as the others do.
void OpenAccessAnalysis(lua_State* L);

// After the sandbox: sets the host's plain_globals_ref.
void MakePlainGlobals(lua_State* L);

// Of the compiled chunk on the top, and all functions inside it.
bool NeedsNoProxies(lua_State* L);

// Of the function on the top. True only if it reaches no table and assigns no variable outside itself, even through
// the functions that it refers to. A call that is aborted then leaves no trace in Lua.
bool IsStateless(lua_State* L);

// Puts the globals into the table on the top, the environment of a library that assigns none. Its libraries stay
// proxies: a function that is killed between those two instructions could leave the table to its next call.
void CopyGlobals(lua_State* L);

}  // namespace millrace
