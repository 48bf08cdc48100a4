#include "lua/lua_global_access.h"

#include <cstring>
#include <initializer_list>

#include "lua/lua_host.h"
#include "lua/lua_sandbox.h"

namespace millrace {
namespace {

// Their addresses are the keys under which the registry keeps the checks.
char check_key;
char stateless_key;

// The numbers of instructions differ between releases of LuaJIT, so they are read from samples. An instruction holds,
// from its low end, a byte each of operation, A, C and B; C and B together are D.
constexpr char kCheck[] = R"(
local util = ...
local funcbc, funck = util.funcbc, util.funck
local function byte(word, at) return (word - word % 256 ^ at) / 256 ^ at % 256 end
local function sample() target = source.member end
local GET_GLOBAL, GET_MEMBER, SET_GLOBAL = funcbc(sample, 1) % 256, funcbc(sample, 2) % 256, funcbc(sample, 3) % 256

local function onlyReads(code, plain, guarded)
  local at, word = 1, funcbc(code, 1)
  while word do
    local following = funcbc(code, at + 1)
    if word % 256 == SET_GLOBAL then return false end
    if word % 256 == GET_GLOBAL then
      local name, register = funck(code, -1 - byte(word, 2) - 256 * byte(word, 3)), byte(word, 1)
      local given, real = rawget(guarded, name), rawget(plain, name)
      if given ~= nil and given ~= real then
        local replaced = following % 256 == GET_MEMBER and byte(following, 1) == register
        if real == nil or not replaced or byte(following, 3) ~= register then return false end
      end
    end
    at, word = at + 1, following
  end
  for index = -1, -1 / 0, -1 do
    local constant = funck(code, index)
    if constant == nil then return true end
    if type(constant) == 'proto' and not onlyReads(constant, plain, guarded) then return false end
  end
end

local outer
local function assigning(value) outer = value; outer = 'text'; outer = 1; outer = nil end
local SETS_UPVALUE = {}
for at = 1, 4 do SETS_UPVALUE[funcbc(assigning, at) % 256] = true end

local function setsUpvalue(code)
  for at = 1, 1 / 0 do
    local word = funcbc(code, at)
    if not word then break end
    if SETS_UPVALUE[word % 256] then return true end
  end
  for index = -1, -1 / 0, -1 do
    local constant = funck(code, index)
    if constant == nil then return false end
    if type(constant) == 'proto' and setsUpvalue(constant) then return true end
  end
end

local function isStateless(code, upvalue, seen)
  if seen[code] then return true end
  seen[code] = true
  local isLua = util.funcinfo(code).bytecodes ~= nil
  if isLua and setsUpvalue(code) then return false end
  for index = 1, 1 / 0 do
    local exists, value = upvalue(code, index)
    if not exists then return true end
    local kind = type(value)
    if kind == 'function' then
      if not isStateless(value, upvalue, seen) then return false end
    elseif not isLua or kind == 'table' or kind == 'thread' or kind == 'userdata' then
      return false
    end
  end
end
return onlyReads, isStateless
)";

// These lead to the guarded globals, which do not hold the arguments of a script that has the plain ones.
bool LeadsToGuarded(const char* name) {
  return strcmp(name, "_G") == 0 || strcmp(name, "load") == 0 || strcmp(name, "loadstring") == 0;
}

// upvalue(function, index): true and its value, or nothing.
int Upvalue(lua_State* L) {
  lua_pushboolean(L, 1);
  return lua_getupvalue(L, 1, static_cast<int>(lua_tointeger(L, 2))) == nullptr ? 0 : 2;
}

}  // namespace

void OpenAccessAnalysis(lua_State* L) {
  lua_pushcfunction(L, luaopen_jit);
  lua_call(L, 0, 0);
  lua_pushlightuserdata(L, &check_key);
  if (luaL_loadbuffer(L, kCheck, sizeof(kCheck) - 1, "=access") != 0) lua_error(L);
  lua_getfield(L, LUA_REGISTRYINDEX, "_PRELOAD");
  if (lua_istable(L, -1)) lua_getfield(L, -1, "jit.util");
  // A LuaJIT that was built without it: all code keeps the proxies.
  if (!lua_isfunction(L, -1)) return lua_settop(L, 0);
  lua_remove(L, -2);
  lua_call(L, 0, 1);
  lua_call(L, 1, 2);
  lua_pushlightuserdata(L, &stateless_key);
  lua_insert(L, -2);
  lua_rawset(L, LUA_REGISTRYINDEX);
  lua_rawset(L, LUA_REGISTRYINDEX);
  // The rest of these libraries would be marked in each collection, and counted twice in the interpreter's memory.
  for (const char* name : {"_LOADED", "_PRELOAD"}) {
    lua_pushnil(L);
    lua_setfield(L, LUA_REGISTRYINDEX, name);
  }
  lua_pushnil(L);
  lua_setglobal(L, "jit");
}

void MakePlainGlobals(lua_State* L) {
  LuaHost* host = HostOf(L);
  lua_settop(L, 0);
  lua_rawgeti(L, LUA_REGISTRYINDEX, host->globals_ref);
  lua_newtable(L);
  for (lua_pushnil(L); lua_next(L, 1) != 0; lua_settop(L, 3)) {
    if (LeadsToGuarded(lua_tostring(L, 3))) continue;
    lua_pushvalue(L, 3);
    if (!PushReal(L, 4)) lua_pushvalue(L, 4);
    lua_rawset(L, 2);
  }
  lua_getmetatable(L, 1);
  lua_setmetatable(L, 2);
  host->plain_globals_ref = luaL_ref(L, LUA_REGISTRYINDEX);
}

bool NeedsNoProxies(lua_State* L) {
  const LuaHost* host = HostOf(L);
  // A finalizer that an earlier script left could ask for the environment of the one that it interrupts.
  if (host->deprecated) return false;
  lua_pushlightuserdata(L, &check_key);
  lua_rawget(L, LUA_REGISTRYINDEX);
  if (lua_isfunction(L, -1)) {
    lua_pushvalue(L, -2);
    lua_rawgeti(L, LUA_REGISTRYINDEX, host->plain_globals_ref);
    lua_rawgeti(L, LUA_REGISTRYINDEX, host->globals_ref);
    lua_call(L, 3, 1);
  }
  const bool needs_none = lua_toboolean(L, -1) != 0;
  lua_pop(L, 1);
  return needs_none;
}

bool IsStateless(lua_State* L) {
  lua_pushlightuserdata(L, &stateless_key);
  lua_rawget(L, LUA_REGISTRYINDEX);
  if (!lua_isfunction(L, -1)) return false;
  lua_insert(L, -2);
  lua_pushcfunction(L, Upvalue);
  lua_newtable(L);
  lua_call(L, 3, 1);
  return lua_toboolean(L, -1) != 0;
}

void CopyGlobals(lua_State* L) {
  const int target = lua_gettop(L);
  lua_rawgeti(L, LUA_REGISTRYINDEX, HostOf(L)->globals_ref);
  for (lua_pushnil(L); lua_next(L, target + 1) != 0; lua_settop(L, target + 2)) {
    lua_pushvalue(L, -2);
    lua_insert(L, -2);
    lua_rawset(L, target);
  }
  lua_settop(L, target);
}

}  // namespace millrace
