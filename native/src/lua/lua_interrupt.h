// Interrupts a script that has run for too long. TypeScript is asked repeatedly whether it may continue. Once it is
// killed, nothing in the script can delay its end.
#pragma once

#include <lua.hpp>

namespace millrace {

// The hook of the watchdog.
void Interrupt(lua_State* L, lua_Debug*);

// Ends the script with an error that it cannot catch.
void Kill(lua_State* L, const char* reason);

// Raises the error that ends a killed script; returns when the script was not killed.
void RaiseIfKilled(lua_State* L);

}  // namespace millrace
