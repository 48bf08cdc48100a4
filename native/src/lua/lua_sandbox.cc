#include "lua/lua_sandbox.h"

#include "lua/lua_constructors.h"
#include "lua/lua_host.h"
#include "lua/lua_integers.h"
#include "lua/lua_interrupt.h"
#include "lua/lua_library.h"
#include "lua/lua_nesting.h"
#include "lua/lua_redis_api.h"
#include "lua/lua_source.h"
#include "lua/lua_stack.h"

namespace millrace {
namespace {

constexpr char kReadOnly[] = "Attempt to modify a readonly table";
// Its address is the key under which a proxy's metatable keeps the real table.
char real_table_key;

void RefuseProxy(lua_State* L, int index) {
  if (!PushReal(L, index)) return;
  PushValue(L, kReadOnly);
  lua_error(L);
}

int NewIndex(lua_State* L) { return luaL_error(L, kReadOnly); }

int UnknownGlobal(lua_State* L) {
  const char* name = lua_tostring(L, 2);
  return luaL_error(L, "Script attempted to access nonexistent global variable '%s'", name == nullptr ? "?" : name);
}

int RawSet(lua_State* L) {
  luaL_checktype(L, 1, LUA_TTABLE);
  luaL_checkany(L, 2);
  luaL_checkany(L, 3);
  RefuseProxy(L, 1);
  lua_settop(L, 3);
  lua_rawset(L, 1);
  return 1;
}

int RawGet(lua_State* L) {
  luaL_checktype(L, 1, LUA_TTABLE);
  luaL_checkany(L, 2);
  lua_settop(L, 2);
  if (PushReal(L, 1)) lua_replace(L, 1);
  lua_rawget(L, 1);
  return 1;
}

int SetMetatable(lua_State* L) {
  luaL_checktype(L, 1, LUA_TTABLE);
  const int type = lua_type(L, 2);
  if (type != LUA_TNIL && type != LUA_TTABLE) luaL_argerror(L, 2, "nil or table expected");
  RefuseProxy(L, 1);
  if (luaL_getmetafield(L, 1, "__metatable") != 0) return luaL_error(L, "cannot change a protected metatable");
  lua_settop(L, 2);
  lua_setmetatable(L, 1);
  return 1;
}

int GetMetatable(lua_State* L) {
  luaL_checkany(L, 1);
  if (lua_getmetatable(L, 1) == 0) {
    lua_pushnil(L);
    return 1;
  }
  lua_pushliteral(L, "__metatable");
  lua_rawget(L, -2);
  // Proxies say false: nobody shall see how they are made.
  if (lua_isboolean(L, -1)) lua_pushnil(L);
  else if (lua_isnil(L, -1)) lua_pop(L, 1);
  return 1;
}

int Next(lua_State* L) {
  luaL_checktype(L, 1, LUA_TTABLE);
  lua_settop(L, 2);
  if (PushReal(L, 1)) lua_replace(L, 1);
  if (lua_next(L, 1) != 0) return 2;
  lua_pushnil(L);
  return 1;
}

// Upvalue: LuaJIT's own `next`, which its loops know and run without a call.
int Pairs(lua_State* L) {
  luaL_checktype(L, 1, LUA_TTABLE);
  lua_settop(L, 1);
  const bool proxy = PushReal(L, 1);
  if (proxy) lua_pop(L, 1);
  lua_pushvalue(L, lua_upvalueindex(proxy ? 2 : 1));
  lua_pushvalue(L, 1);
  lua_pushnil(L);
  return 3;
}

int TableInsert(lua_State* L) {
  luaL_checktype(L, 1, LUA_TTABLE);
  RefuseProxy(L, 1);
  const int end = static_cast<int>(lua_objlen(L, 1)) + 1;
  const int count = lua_gettop(L);
  if (count == 2) {
    lua_rawseti(L, 1, end);
    return 0;
  }
  if (count != 3) return luaL_error(L, "wrong number of arguments to 'insert'");
  const int position = CheckInt(L, 2);
  for (int i = position > end ? position : end; i > position; i--) {
    lua_rawgeti(L, 1, i - 1);
    lua_rawseti(L, 1, i);
  }
  lua_rawseti(L, 1, position);
  return 0;
}

int TableSetN(lua_State* L) {
  luaL_checktype(L, 1, LUA_TTABLE);
  return luaL_error(L, "'setn' is obsolete");
}

// Upvalue: table.foreach.
int ForEach(lua_State* L) {
  RefuseProxy(L, 1);
  return CallDeeper(L);
}

// Returns the function, or nil and the message.
int LoadText(lua_State* L, std::string_view source, const char* name) {
  if (CompileText(L, source, name) == 0) return 1;
  lua_pushnil(L);
  lua_insert(L, -2);
  return 2;
}

int LoadString(lua_State* L) {
  const std::string_view source = CheckText(L, 1);
  return LoadText(L, source, luaL_optstring(L, 2, source.data()));
}

// load(function [, name]): the strings that the function returns, until nil or an empty one.
int Load(lua_State* L) {
  luaL_checktype(L, 1, LUA_TFUNCTION);
  const char* name = luaL_optstring(L, 2, "=(load)");
  lua_settop(L, 2);
  lua_newtable(L);
  int pieces = 0;
  for (;;) {
    lua_pushvalue(L, 1);
    Enter(L);
    lua_call(L, 0, 1);
    Leave(L);
    // A C function could run for ever without reaching the hook.
    if (HostOf(L)->watchdog.Due()) Interrupt(L, nullptr);
    if (lua_isnil(L, -1)) break;
    size_t length = 0;
    if (lua_tolstring(L, -1, &length) == nullptr) return luaL_error(L, "reader function must return a string");
    if (length == 0) break;
    lua_rawseti(L, 3, ++pieces);
  }
  lua_settop(L, 3);
  luaL_Buffer whole;
  luaL_buffinit(L, &whole);
  for (int i = 1; i <= pieces; i++) {
    lua_rawgeti(L, 3, i);
    luaL_addvalue(&whole);
  }
  luaL_pushresult(&whole);
  return LoadText(L, TextAt(L, -1), name);
}

// Pushes the function that getfenv or setfenv is about: the first argument, or the one at that level of the stack.
// False if that is no Lua function, or if the level is 0, which stands for the thread.
bool PushFunctionAt(lua_State* L) {
  if (lua_type(L, 1) == LUA_TNUMBER && lua_tonumber(L, 1) == 0) return false;
  if (lua_isfunction(L, 1)) {
    lua_pushvalue(L, 1);
  } else {
    const int level = OptInt(L, 1, 1);
    luaL_argcheck(L, level >= 0, 1, "level must be non-negative");
    lua_Debug where;
    luaL_argcheck(L, level != 0 && lua_getstack(L, level, &where) != 0, 1, "invalid level");
    lua_getinfo(L, "f", &where);
  }
  return lua_iscfunction(L, -1) == 0;
}

// Functions in C have the interpreter's own globals, which no script may see: they say that they have ours.
int GetEnvironment(lua_State* L) {
  if (PushFunctionAt(L)) lua_getfenv(L, -1);
  else lua_pushvalue(L, LUA_GLOBALSINDEX);
  return 1;
}

int SetEnvironment(lua_State* L) {
  luaL_checktype(L, 2, LUA_TTABLE);
  // The environment of the thread would outlive the script.
  if (!PushFunctionAt(L)) return luaL_error(L, "'setfenv' cannot change environment of given object");
  lua_pushvalue(L, 2);
  lua_setfenv(L, -2);
  return 1;
}

constexpr const char* kGlobals[] = {"_VERSION", "assert", "collectgarbage", "error",  "gcinfo", "ipairs", "rawequal",
                                    "select",   "tostring",     "type",   "unpack"};
constexpr const char* kStrings[] = {"byte", "char", "dump",  "find", "gmatch",
                                    "len",  "lower", "match", "rep",  "reverse", "upper"};
constexpr const char* kTables[] = {"concat", "foreach", "foreachi", "getn", "maxn", "remove"};
constexpr const char* kMath[] = {
    "abs",  "acos", "asin",   "atan",       "atan2", "ceil", "cos",  "cosh", "deg",   "exp",
    "fmod", "huge", "floor",  "frexp",      "ldexp", "log10", "modf",
    "pi",   "pow",  "rad",   "sin",  "sinh", "sqrt", "tan",   "tanh"};
constexpr const char* kBits[] = {"arshift", "band", "bnot", "bor", "bswap",  "bxor",
                                 "lshift",  "rol",  "ror",  "rshift", "tobit"};
constexpr const char* kCoroutines[] = {"running", "status", "yield"};

// Pushes a table with the named members of the table at `from`.
template <size_t N>
void Pick(lua_State* L, int from, const char* const (&names)[N]) {
  lua_newtable(L);
  for (const char* name : names) {
    lua_getfield(L, from, name);
    lua_setfield(L, -2, name);
  }
}

// Pushes a library of LuaJIT reduced to the named members. `all` is LuaJIT's table of globals.
template <size_t N>
void PickLibrary(lua_State* L, int all, const char* library, const char* const (&names)[N]) {
  lua_getfield(L, all, library);
  Pick(L, lua_gettop(L), names);
  lua_remove(L, -2);
}

// Pops the table on the top, and makes a proxy of it that field of the table below.
void SetProtected(lua_State* L, const char* name) {
  Protect(L);
  lua_setfield(L, -2, name);
}

// Has member `name` of the table on the top called by `wrapper`.
void Wrap(lua_State* L, const char* name, lua_CFunction wrapper) {
  lua_getfield(L, -1, name);
  lua_pushcclosure(L, wrapper, 1);
  lua_setfield(L, -2, name);
}

// Pushes gsub or sort with the function that it calls bounded. They are called from Lua, as the last thing, so that
// their errors name the place of the script.
void PushBounded(lua_State* L, int all, const char* library, const char* name) {
  constexpr char kSource[] =
      "local inner, bound, kind = ... "
      "if kind == 'sort' then return function(t, f) "
      "if t == nil then return inner() end return inner(t, bound(f, t)) end end "
      "return function(s, p, r, ...) "
      "if p == nil then if s == nil then return inner() end return inner(s) end "
      "return inner(s, p, bound(r), ...) end";
  if (luaL_loadbuffer(L, kSource, sizeof(kSource) - 1, "=bounded") != 0) lua_error(L);
  lua_getfield(L, all, library);
  lua_getfield(L, -1, name);
  lua_remove(L, -2);
  lua_pushcfunction(L, Bound);
  lua_pushstring(L, name);
  lua_call(L, 3, 1);
  lua_newtable(L);
  lua_setfenv(L, -2);
}

void OpenLibrary(lua_State* L, const char* name, lua_CFunction open) {
  lua_pushcfunction(L, open);
  lua_pushstring(L, name);
  lua_call(L, 1, 0);
}

void AddStrings(lua_State* L, int all) {
  PickLibrary(L, all, LUA_STRLIBNAME, kStrings);
  PushBounded(L, all, LUA_STRLIBNAME, "gsub");
  lua_setfield(L, -2, "gsub");
  SetField(L, "format", Format);
  SetField(L, "sub", Substring);
  Wrap(L, "rep", Repeat);
  lua_getfield(L, -1, "gmatch");
  lua_setfield(L, -2, "gfind");
  AddConstructorFunctions(L);
  // ("x"):rep() and the like must reach our table, and nobody may change it through getmetatable("").
  lua_pushliteral(L, "");
  lua_getmetatable(L, -1);
  lua_pushvalue(L, -3);
  lua_setfield(L, -2, "__index");
  lua_newtable(L);
  lua_pushvalue(L, -4);
  SetProtected(L, "__index");
  SetProtected(L, "__metatable");
  lua_pop(L, 2);
  SetProtected(L, LUA_STRLIBNAME);
}

void AddTables(lua_State* L, int all) {
  PickLibrary(L, all, LUA_TABLIBNAME, kTables);
  SetField(L, "insert", TableInsert);
  SetField(L, "setn", TableSetN);
  Wrap(L, "foreach", ForEach);
  Wrap(L, "foreachi", CallDeeper);
  PushBounded(L, all, LUA_TABLIBNAME, "sort");
  lua_setfield(L, -2, "sort");
  SetProtected(L, LUA_TABLIBNAME);
}

void AddMath(lua_State* L, int all) {
  PickLibrary(L, all, LUA_MATHLIBNAME, kMath);
  lua_getfield(L, -1, "fmod");
  lua_setfield(L, -2, "mod");
  SetField(L, "log", Logarithm);
  SetField(L, "max", Maximum);
  SetField(L, "min", Minimum);
  SetField(L, "random", Random);
  SetField(L, "randomseed", RandomSeed);
  SeedRandom(L);
  SetProtected(L, LUA_MATHLIBNAME);
}

void AddBase(lua_State* L, int all) {
  lua_getfield(L, all, "next");
  lua_pushcfunction(L, Next);
  lua_pushcclosure(L, Pairs, 2);
  lua_setfield(L, -2, "pairs");
  SetField(L, "next", Next);
  SetField(L, "tonumber", ToNumber);
  SetField(L, "rawset", RawSet);
  SetField(L, "rawget", RawGet);
  SetField(L, "setmetatable", SetMetatable);
  SetField(L, "getmetatable", GetMetatable);
  SetField(L, "loadstring", LoadString);
  SetField(L, "load", Load);
  SetField(L, "pcall", ProtectedCallOfScript);
  SetField(L, "xpcall", HandledCallOfScript);
  if (!HostOf(L)->deprecated) return;
  SetField(L, "getfenv", GetEnvironment);
  SetField(L, "setfenv", SetEnvironment);
  lua_getfield(L, all, "newproxy");
  lua_setfield(L, -2, "newproxy");
}

}  // namespace

bool PushReal(lua_State* L, int index) {
  if (!lua_istable(L, index) || lua_getmetatable(L, index) == 0) return false;
  lua_pushlightuserdata(L, &real_table_key);
  lua_rawget(L, -2);
  lua_remove(L, -2);
  if (lua_istable(L, -1)) return true;
  lua_pop(L, 1);
  return false;
}

void Protect(lua_State* L) {
  lua_newtable(L);
  lua_createtable(L, 0, 4);
  lua_pushvalue(L, -3);
  lua_setfield(L, -2, "__index");
  SetField(L, "__newindex", NewIndex);
  lua_pushboolean(L, 0);
  lua_setfield(L, -2, "__metatable");
  lua_pushlightuserdata(L, &real_table_key);
  lua_pushvalue(L, -4);
  lua_rawset(L, -3);
  lua_setmetatable(L, -2);
  lua_remove(L, -2);
}

void RefuseUnknown(lua_State* L) {
  PushTableWith(L, "__index", UnknownGlobal);
  lua_setmetatable(L, -2);
}

int CompileText(lua_State* L, std::string_view source, const char* chunk_name) {
  const auto load = [&](std::string_view text) {
    return luaL_loadbufferx(L, text.data(), text.size(), chunk_name, "t");
  };
  const std::string_view adapted = AdaptSource(L, source);
  const bool is_adapted = adapted.data() != source.data();
  int status = load(adapted);
  if (status == LUA_ERRSYNTAX && is_adapted) {
    // The message must quote the text as it was written, unless only the adapted one is wrong.
    status = load(source);
    lua_remove(L, status == 0 ? -1 : -2);
    status = LUA_ERRSYNTAX;
  }
  if (status == 0) {
    const std::string rewritten = RewriteConstructors(adapted);
    if (!rewritten.empty()) {
      // If the rewrite exceeds one of the compiler's limits, the script runs without it.
      status = load(rewritten);
      lua_remove(L, status == LUA_ERRSYNTAX ? -1 : -2);
      if (status == LUA_ERRSYNTAX) status = 0;
    }
  }
  if (is_adapted) lua_remove(L, -2);
  return status;
}

void OpenSandbox(lua_State* L) {
  OpenLibrary(L, "", luaopen_base);
  OpenLibrary(L, LUA_TABLIBNAME, luaopen_table);
  OpenLibrary(L, LUA_STRLIBNAME, luaopen_string);
  OpenLibrary(L, LUA_MATHLIBNAME, luaopen_math);
  OpenLibrary(L, LUA_BITLIBNAME, luaopen_bit);
  lua_pushvalue(L, LUA_GLOBALSINDEX);
  const int all = lua_gettop(L);

  Pick(L, all, kGlobals);
  const int globals = lua_gettop(L);
  AddBase(L, all);
  AddStrings(L, all);
  AddTables(L, all);
  AddMath(L, all);
  PickLibrary(L, all, LUA_BITLIBNAME, kBits);
  lua_getfield(L, -1, "tobit");
  lua_pushcclosure(L, ToHex, 1);
  lua_setfield(L, -2, "tohex");
  SetProtected(L, LUA_BITLIBNAME);
  PickLibrary(L, all, LUA_COLIBNAME, kCoroutines);
  SetField(L, "create", CreateCoroutine);
  SetField(L, "resume", ResumeCoroutine);
  SetField(L, "wrap", WrapCoroutine);
  SetProtected(L, LUA_COLIBNAME);
  lua_newtable(L);
  SetField(L, "clock", Clock);
  SetProtected(L, LUA_OSLIBNAME);
  for (const ApiName& api : kApiNames) {
    PushRedisApi(L);
    if (api.is_valkey) SetValkeyVersion(L);
    SetProtected(L, api.global);
  }
  HostOf(L)->json = PushCjson(L);
  SetProtected(L, "cjson");
  PushCmsgpack(L);
  SetProtected(L, "cmsgpack");
  PushStruct(L);
  SetProtected(L, "struct");

  // Names that are not there are an error, found after the proxy has looked into the real table.
  RefuseUnknown(L);
  lua_pushvalue(L, globals);
  HostOf(L)->globals_ref = luaL_ref(L, LUA_REGISTRYINDEX);
  lua_pushvalue(L, globals);
  Protect(L);
  // getmetatable(_G) shows one, in Redis too; it cannot be changed either.
  lua_getmetatable(L, -1);
  lua_getmetatable(L, globals);
  SetProtected(L, "__metatable");
  lua_pop(L, 1);
  lua_pushvalue(L, -1);
  lua_setfield(L, globals, "_G");
  lua_replace(L, LUA_GLOBALSINDEX);
  lua_settop(L, 0);
}

}  // namespace millrace
