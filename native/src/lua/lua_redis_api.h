// The `redis` table of scripts, and the one that library code sees while its functions are declared.
#pragma once

#include "lua/lua_stack.h"

namespace millrace {

// The globals under which scripts find the API. Valkey calls it `server`.
struct ApiName {
  const char* global;
  bool is_valkey;
};
inline constexpr ApiName kApiNames[] = {{"redis", false}, {"server", true}};

// Adds Valkey's own constants to the table on the top. `redis` lacks them, because scripts detect Valkey by them.
inline void SetValkeyVersion(lua_State* L) {
  SetField(L, "SERVER_NAME", "millrace");
  SetField(L, "VALKEY_VERSION", "9.1.0");
  SetField(L, "VALKEY_VERSION_NUM", 0x090100);
}

// Pushes the table of functions for running scripts.
void PushRedisApi(lua_State* L);

// Pushes a fresh environment for a library's code: while it is loaded it sees redis.register_function and redis.log
// only, afterwards (ShowGlobals) everything that scripts see.
void PushLibraryEnvironment(lua_State* L);
void ShowGlobals(lua_State* L, int environment);

// Pushes {err = 'ERR <text>'}.
void PushError(lua_State* L, const char* text);

// Message handler of every run: turns whatever was raised into a table with err, source and line.
int ErrorHandler(lua_State* L);

}  // namespace millrace
