#pragma once

#include <lua.hpp>

#include "lua/lua_json.h"

namespace millrace {

// Pushes the table of the library `cjson`.
// Returns the settings of the new table, which live as long as the table's functions.
JsonConfig* PushCjson(lua_State* L);

}  // namespace millrace
