#include "lua/lua_redis_api.h"

#include <cmath>
#include <cstdio>
#include <cstring>

#include "lua/lua_host.h"
#include "lua/lua_integers.h"
#include "lua/lua_interrupt.h"
#include "lua/lua_resp.h"
#include "lua/lua_sandbox.h"

namespace millrace {
namespace {

constexpr char kNoArguments[] = "Please specify at least one argument for this redis lib call";
constexpr char kWrongType[] = "Lua redis lib command arguments must be strings or integers";

constexpr size_t kNoArgument = SIZE_MAX;

int RaiseText(lua_State* L, const char* text) {
  PushError(L, text);
  return lua_error(L);
}

// Writes an argument that is not interned; returns its length, or kNoArgument when it is neither string nor number.
[[gnu::noinline]] size_t WireUnknown(lua_State* L, LuaHost* host, int index, bool may_intern) {
  char digits[64];
  std::string_view text;
  const int type = lua_type(L, index);
  if (type == LUA_TSTRING) text = TextAt(L, index);
  else if (type == LUA_TNUMBER) text = {digits, FormatNumber(lua_tonumber(L, index), digits)};
  else return kNoArgument;
  const size_t from = host->wire_used;
  WireBulk(L, host, text);
  if (type != LUA_TSTRING || !may_intern) return text.size();
  host->intern_table.Note(L, index, text.size(), host->wire + from, host->wire_used - from, host->control->known);
  return text.size();
}

// Writes the arguments of the running C function from `first` on. False when one is neither string nor number.
bool WireArguments(lua_State* L, LuaHost* host, int first = 1) {
  const size_t count = static_cast<size_t>(lua_gettop(L) - first + 1);
  host->wire_used = 0;
  WireHeader(L, host, '*', static_cast<int64_t>(count));
  ControlBlock& control = *host->control;
  host->intern_table.BeginCall();
  // A local copy, because the compiler must assume that any byte written changes the host's field.
  size_t used = host->wire_used;
  const bool may_intern = count <= kIndexedArgumentsMax;
  for (size_t i = 0; i < count; i++) {
    const int index = first + static_cast<int>(i);
    const uint16_t id = may_intern ? host->intern_table.Find(lua_topointer(L, index)) : 0;
    size_t length = 0;
    if (id != 0 && used + InternTable::kBulkBytesMax <= host->wire_capacity) {
      used += host->intern_table.CopyBulk(id, host->wire + used, &length);
    } else {
      host->wire_used = used;
      length = WireUnknown(L, host, index, may_intern);
      if (length == kNoArgument) return false;
      used = host->wire_used;
    }
    if (i >= kIndexedArgumentsMax) continue;
    control.starts[i] = static_cast<uint32_t>(used - 2 - length);
    control.lengths[i] = static_cast<uint32_t>(length);
    control.intern_ids[i] = id;
  }
  host->wire_used = used;
  control.argc = static_cast<uint32_t>(count);
  return true;
}

// Asks TypeScript with what is on the wire and pushes its answer; true when that is an error.
inline __attribute__((always_inline)) bool PushAnswer(lua_State* L, LuaHost* host, Service service) {
  ControlBlock& control = *host->control;
  host->stopwatch.Start();
  const bool is_answered = Ask(host, service, host->wire_used);
  control.command_us = host->stopwatch.ElapsedUs();
  if (is_answered && control.message == kOpAbort) {
    host->is_aborted = true;
    Kill(L, "Script aborted");
  }
  const std::span reply = host->given.data() != nullptr ? host->given : host->reply;
  if (!is_answered || control.number > reply.size() || !PushReply(L, reply.data(), control.number)) {
    RaiseText(L, "internal error while a script was running");
  }
  const bool is_error = reply.data()[0] == '-';
  if (service == kServiceCommand && control.command_us >= control.slow_us) Ask(host, kServiceSlow, 0);
  return is_error;
}

inline __attribute__((always_inline)) int Command(lua_State* L, Service service, bool raise) {
  LuaHost* host = HostOf(L);
  bool failed = true;
  if (host->loading_library) {
    PushError(L, "redis.call/pcall can only be called inside a script invocation");
  } else if (!WireArguments(L, host)) {
    PushError(L, kWrongType);
  } else if (host->control->argc == 0) {
    PushError(L, kNoArguments);
  } else {
    // A script may have filled the stack with arguments; the reply needs room.
    if (host->control->argc > kIndexedArgumentsMax) lua_settop(L, 0);
    failed = PushAnswer(L, host, service);
  }
  return raise && failed ? lua_error(L) : 1;
}

int Call(lua_State* L) { return Command(L, kServiceCommand, true); }
int ProtectedCall(lua_State* L) { return Command(L, kServiceCommand, false); }
int AclCheck(lua_State* L) { return Command(L, kServiceAclCheck, true); }

// redis.error_reply and redis.status_reply: a table with one field.
int OneField(lua_State* L, const char* field) {
  if (lua_gettop(L) != 1 || lua_type(L, 1) != LUA_TSTRING) {
    PushError(L, "wrong number or type of arguments");
    return 1;
  }
  lua_createtable(L, 0, 1);
  lua_pushvalue(L, 1);
  lua_setfield(L, -2, field);
  return 1;
}

int StatusReply(lua_State* L) { return OneField(L, "ok"); }

int ErrorReply(lua_State* L) {
  if (lua_gettop(L) == 1 && lua_type(L, 1) == LUA_TSTRING) {
    const char* text = lua_tostring(L, 1);
    if (*text == '-') text++;
    // One word is a message without a code.
    lua_pushfstring(L, strchr(text, ' ') == nullptr ? "ERR %s" : "%s", text);
    lua_replace(L, 1);
  }
  return OneField(L, "err");
}

int Sha1Hex(lua_State* L) {
  if (lua_gettop(L) != 1) return RaiseText(L, "wrong number of arguments");
  LuaHost* host = HostOf(L);
  // Whatever is no string counts as an empty one.
  if (lua_type(L, 1) != LUA_TSTRING && lua_type(L, 1) != LUA_TNUMBER) {
    lua_pushliteral(L, "");
    lua_replace(L, 1);
  }
  lua_tostring(L, 1);
  WireArguments(L, host);
  PushAnswer(L, host, kServiceSha1);
  return 1;
}

int Log(lua_State* L) {
  const int count = lua_gettop(L);
  if (count < 2) return RaiseText(L, "redis.log() requires two arguments or more.");
  if (lua_type(L, 1) != LUA_TNUMBER) return RaiseText(L, "First argument must be a number (log level).");
  const int level = ToInt32(lua_tonumber(L, 1));
  if (level < 0 || level > 3) return RaiseText(L, "Invalid debug level.");
  luaL_Buffer text;
  luaL_buffinit(L, &text);
  for (int i = 2; i <= count; i++) {
    if (lua_isstring(L, i) == 0) continue;
    if (i > 2) luaL_addchar(&text, ' ');
    lua_pushvalue(L, i);
    lua_tostring(L, -1);
    luaL_addvalue(&text);
  }
  luaL_pushresult(&text);
  lua_replace(L, 2);
  lua_settop(L, 2);
  WireArguments(L, HostOf(L));
  PushAnswer(L, HostOf(L), kServiceLog);
  return 0;
}

int SetProtocol(lua_State* L) {
  if (lua_gettop(L) != 1) return RaiseText(L, "redis.setresp() requires one argument.");
  const lua_Number protocol = lua_tonumber(L, 1);
  if (protocol != 2 && protocol != 3) return RaiseText(L, "RESP version must be 2 or 3.");
  LuaHost* host = HostOf(L);
  host->script_protocol = static_cast<int>(protocol);
  WireArguments(L, host);
  PushAnswer(L, host, kServiceProtocol);
  return 0;
}

// Replication is not ours to choose: what a script changes is in the journal. The arguments are checked all the same.
int SetReplication(lua_State* L) {
  if (lua_gettop(L) != 1) return RaiseText(L, "redis.set_repl() requires two arguments.");
  const int flags = ToInt32(lua_tonumber(L, 1));
  if ((flags & ~3) != 0) {
    return RaiseText(L, "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
  }
  return 0;
}

int ReplicateCommands(lua_State* L) {
  lua_pushboolean(L, 1);
  return 1;
}

int Breakpoint(lua_State* L) {
  lua_pushboolean(L, 0);
  return 1;
}

int Debug(lua_State*) { return 0; }

// The arguments of register_function, found in either of its two forms.
struct Registration {
  int name = 0;
  int callback = 0;
  int description = 0;
  int flags = 0;
};

const char* NamedArguments(lua_State* L, Registration* found) {
  lua_pushnil(L);
  while (lua_next(L, 1) != 0) {
    if (lua_type(L, -2) != LUA_TSTRING) return "named argument key given to redis.register_function is not a string";
    const char* key = lua_tostring(L, -2);
    const int value = lua_gettop(L);
    if (strcmp(key, "function_name") == 0) {
      if (lua_isstring(L, value) == 0) {
        return "function_name argument given to redis.register_function must be a string";
      }
      found->name = value;
    } else if (strcmp(key, "description") == 0) {
      if (lua_isstring(L, value) == 0) return "description argument given to redis.register_function must be a string";
      found->description = value;
    } else if (strcmp(key, "callback") == 0) {
      if (!lua_isfunction(L, value)) return "callback argument given to redis.register_function must be a function";
      found->callback = value;
    } else if (strcmp(key, "flags") == 0) {
      if (!lua_istable(L, value)) {
        return "flags argument to redis.register_function must be a table representing function flags";
      }
      found->flags = value;
    } else {
      return "unknown argument given to redis.register_function";
    }
    // The value stays on the stack; the key goes on top of it for the next step.
    lua_pushvalue(L, value - 1);
    luaL_checkstack(L, 6, "too many arguments");
  }
  if (found->name == 0) return "redis.register_function must get a function name argument";
  if (found->callback == 0) return "redis.register_function must get a callback argument";
  return nullptr;
}

const char* PlainArguments(lua_State* L, Registration* found) {
  if (lua_isstring(L, 1) == 0) return "first argument to redis.register_function must be a string";
  if (!lua_isfunction(L, 2)) return "second argument to redis.register_function must be a function";
  found->name = 1;
  found->callback = 2;
  return nullptr;
}

int Register(lua_State* L) {
  LuaHost* host = HostOf(L);
  if (!host->loading_library) {
    return RaiseText(L, "redis.register_function can only be called on FUNCTION LOAD command");
  }
  const int count = lua_gettop(L);
  if (count < 1 || count > 2) return RaiseText(L, "wrong number of arguments to redis.register_function");
  if (count == 1 && !lua_istable(L, 1)) {
    return RaiseText(L,
                     "calling redis.register_function with a single argument is only applicable to Lua table "
                     "(representing named arguments).");
  }
  Registration found;
  const char* fault = count == 1 ? NamedArguments(L, &found) : PlainArguments(L, &found);
  if (fault != nullptr) return RaiseText(L, fault);
  luaL_checkstack(L, 16, "too many arguments");
  const int first = lua_gettop(L) + 1;
  lua_pushvalue(L, found.name);
  lua_tostring(L, -1);
  lua_pushvalue(L, found.callback);
  lua_pushinteger(L, luaL_ref(L, LUA_REGISTRYINDEX));
  lua_pushstring(L, found.description == 0 ? "0" : "1");
  if (found.description == 0) lua_pushliteral(L, "");
  else lua_pushvalue(L, found.description);
  lua_tostring(L, -1);
  for (int i = 1; found.flags != 0; i++) {
    lua_rawgeti(L, found.flags, i);
    if (lua_isnil(L, -1)) {
      lua_pop(L, 1);
      break;
    }
    if (lua_type(L, -1) != LUA_TSTRING) return RaiseText(L, "unknown flag given");
    luaL_checkstack(L, 4, "unknown flag given");
  }
  WireArguments(L, host, first);
  return PushAnswer(L, host, kServiceRegister) ? lua_error(L) : 0;
}

// What both scripts and the code of a library have.
void SetLogAndVersion(lua_State* L) {
  const int version = HostOf(L)->version;
  SetField(L, "log", Log);
  SetField(L, "LOG_DEBUG", 0);
  SetField(L, "LOG_VERBOSE", 1);
  SetField(L, "LOG_NOTICE", 2);
  SetField(L, "LOG_WARNING", 3);
  lua_pushfstring(L, "%d.%d.%d", version >> 16, (version >> 8) & 0xff, version & 0xff);
  lua_setfield(L, -2, "REDIS_VERSION");
  SetField(L, "REDIS_VERSION_NUM", version);
}

}  // namespace

void PushError(lua_State* L, const char* text) {
  lua_createtable(L, 0, 1);
  lua_pushfstring(L, "ERR %s", text);
  lua_setfield(L, -2, "err");
}

void PushRedisApi(lua_State* L) {
  lua_newtable(L);
  SetField(L, "call", Call);
  SetField(L, "pcall", ProtectedCall);
  SetField(L, "error_reply", ErrorReply);
  SetField(L, "status_reply", StatusReply);
  SetField(L, "sha1hex", Sha1Hex);
  SetField(L, "setresp", SetProtocol);
  SetField(L, "acl_check_cmd", AclCheck);
  SetField(L, "replicate_commands", ReplicateCommands);
  SetField(L, "set_repl", SetReplication);
  SetField(L, "breakpoint", Breakpoint);
  SetField(L, "debug", Debug);
  SetField(L, "REPL_NONE", 0);
  SetField(L, "REPL_AOF", 1);
  SetField(L, "REPL_SLAVE", 2);
  SetField(L, "REPL_REPLICA", 2);
  SetField(L, "REPL_ALL", 3);
  SetLogAndVersion(L);
}

void PushLibraryEnvironment(lua_State* L) {
  lua_newtable(L);
  for (const ApiName& api : kApiNames) {
    lua_newtable(L);
    SetField(L, "register_function", Register);
    SetLogAndVersion(L);
    if (api.is_valkey) SetValkeyVersion(L);
    RefuseUnknown(L);
    Protect(L);
    lua_setfield(L, -2, api.global);
  }
  RefuseUnknown(L);
  Protect(L);
}

void ShowGlobals(lua_State* L, int environment) {
  // The metatable is the proxy's own: what it reads from is exchanged.
  lua_getmetatable(L, environment);
  lua_rawgeti(L, LUA_REGISTRYINDEX, HostOf(L)->globals_ref);
  lua_setfield(L, -2, "__index");
  lua_pop(L, 1);
}

int ErrorHandler(lua_State* L) {
  lua_settop(L, 1);
  if (!lua_istable(L, 1)) {
    const char* text = lua_isboolean(L, 1) ? (lua_toboolean(L, 1) != 0 ? "true" : "false") : lua_tostring(L, 1);
    PushError(L, text == nullptr ? luaL_typename(L, 1) : text);
    lua_replace(L, 1);
  }
  lua_Debug where;
  for (int level = 1; level <= 2; level++) {
    if (lua_getstack(L, level, &where) == 0 || lua_getinfo(L, "Sl", &where) == 0) break;
    if (strcmp(where.what, "C") == 0) continue;
    SetField(L, "source", where.source);
    SetField(L, "line", where.currentline);
    return 1;
  }
  // The place was lost in a tail call.
  SetField(L, "source", HostOf(L)->chunk_name);
  SetField(L, "line", 1);
  return 1;
}

}  // namespace millrace
