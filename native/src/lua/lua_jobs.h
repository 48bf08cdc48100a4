// What the interpreter does for TypeScript: compiles, loads libraries, runs scripts and functions, forgets them.
#pragma once

#include "lua/lua_host.h"

namespace millrace {

// Once, protected, in a fresh state.
int PrepareJobs(lua_State* L);

// The body of the host's fiber: performs the operations in the control block, one after another.
[[noreturn]] void DoJobs(void* host);

}  // namespace millrace
