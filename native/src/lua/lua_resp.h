// Between RESP and Lua values, both ways, as Redis converts them.
#pragma once

#include <cstddef>
#include <cstdint>

#include "lua/lua_host.h"

namespace millrace {

// Pushes the Lua value of one reply. False when the bytes are not one complete reply (a defect).
bool PushReply(lua_State* L, const uint8_t* reply, size_t length);

// A number as the argument of a command, in the layout of formatDouble() in src/base/numbers.ts. Returns its length.
size_t FormatNumber(lua_Number number, char (&text)[64]);

// Writes the value on the top to the wire, in the protocol of the client that waits; pops it.
void WireResult(lua_State* L, LuaHost* host);

}  // namespace millrace
