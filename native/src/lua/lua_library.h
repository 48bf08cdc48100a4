// What LuaJIT lacks of the libraries of Redis' Lua 5.1, or has otherwise.
#pragma once

#include <lua.hpp>

namespace millrace {

// These push the tables of the libraries `cmsgpack` and `struct`.
void PushCmsgpack(lua_State* L);
void PushStruct(lua_State* L);

// string.format
int Format(lua_State* L);

// math.random and math.randomseed: the generator of Redis, so that a seed gives the same numbers.
int Random(lua_State* L);
int RandomSeed(lua_State* L);
// Begins the sequence somewhere.
void SeedRandom(lua_State* L);

// string.sub with positions beyond 32 bits.
int Substring(lua_State* L);
// string.rep without a separator, and math.log without a base.
int Repeat(lua_State* L);
int Logarithm(lua_State* L);
// math.max and math.min, which ignore a NaN after the first argument.
int Maximum(lua_State* L);
int Minimum(lua_State* L);
// tonumber with the rules of C: no binary literals, and text ends at a NUL.
int ToNumber(lua_State* L);

// os.clock
int Clock(lua_State* L);

// bit.tohex; upvalue: bit.tobit.
int ToHex(lua_State* L);

}  // namespace millrace
