#include "lua/lua_resp.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <cstring>

#include "lua/lua_integers.h"
#include "lua/lua_order.h"
#include "lua/lua_stack.h"

namespace millrace {
namespace {

struct Cursor {
  const uint8_t* at;
  const uint8_t* end;
};

// The line at the cursor without its end; the cursor moves behind it.
bool Line(Cursor& cursor, std::string_view* text) {
  const void* cr = memchr(cursor.at, '\r', static_cast<size_t>(cursor.end - cursor.at));
  const uint8_t* stop = static_cast<const uint8_t*>(cr);
  if (stop == nullptr || stop + 1 >= cursor.end) return false;
  *text = {reinterpret_cast<const char*>(cursor.at), static_cast<size_t>(stop - cursor.at)};
  cursor.at = stop + 2;
  return true;
}

bool Integer(Cursor& cursor, int64_t* value) {
  const uint8_t* at = cursor.at;
  const bool negative = at < cursor.end && *at == '-';
  if (negative) at++;
  uint64_t sum = 0;
  while (at < cursor.end && *at >= '0' && *at <= '9') sum = sum * 10 + (*at++ - '0');
  if (at + 2 > cursor.end) return false;
  cursor.at = at + 2;
  *value = static_cast<int64_t>(negative ? 0 - sum : sum);
  return true;
}

bool Push(lua_State* L, Cursor& cursor);

bool PushBulk(lua_State* L, Cursor& cursor) {
  int64_t length = 0;
  if (!Integer(cursor, &length)) return false;
  if (length < 0) {
    lua_pushboolean(L, 0);
    return true;
  }
  if (cursor.end - cursor.at - 2 < length) return false;
  lua_pushlstring(L, reinterpret_cast<const char*>(cursor.at), static_cast<size_t>(length));
  cursor.at += length + 2;
  return true;
}

bool PushArray(lua_State* L, Cursor& cursor) {
  int64_t count = 0;
  if (!Integer(cursor, &count)) return false;
  if (count < 0) {
    lua_pushboolean(L, 0);
    return true;
  }
  if (count > cursor.end - cursor.at) return false;
  lua_createtable(L, static_cast<int>(count), 0);
  for (int64_t i = 1; i <= count; i++) {
    if (!Push(L, cursor)) return false;
    lua_rawseti(L, -2, static_cast<int>(i));
  }
  return true;
}

// {map = {…}} or, with `pairs` false, {set = {member = true, …}}.
bool PushKeyed(lua_State* L, Cursor& cursor, const char* field, bool pairs) {
  int64_t count = 0;
  if (!Integer(cursor, &count) || count > cursor.end - cursor.at) return false;
  lua_createtable(L, 0, 1);
  lua_createtable(L, 0, static_cast<int>(count));
  for (int64_t i = 0; i < count; i++) {
    if (!Push(L, cursor)) return false;
    if (!pairs) lua_pushboolean(L, 1);
    else if (!Push(L, cursor)) return false;
    if (lua_isnil(L, -2)) lua_pop(L, 2);
    else lua_rawset(L, -3);
  }
  lua_setfield(L, -2, field);
  return true;
}

bool PushVerbatim(lua_State* L, Cursor& cursor) {
  int64_t length = 0;
  if (!Integer(cursor, &length) || length < 4 || cursor.end - cursor.at - 2 < length) return false;
  const char* text = reinterpret_cast<const char*>(cursor.at);
  lua_createtable(L, 0, 1);
  lua_createtable(L, 0, 2);
  SetField(L, "string", std::string_view(text + 4, text + length));
  SetField(L, "format", std::string_view(text, 3));
  lua_setfield(L, -2, "verbatim_string");
  cursor.at += length + 2;
  return true;
}

bool PushLine(lua_State* L, Cursor& cursor, uint8_t type) {
  std::string_view text;
  if (!Line(cursor, &text)) return false;
  switch (type) {
    case '+':
      PushTableWith(L, "ok", text);
      return true;
    case '-':
      PushTableWith(L, "err", text);
      lua_pushboolean(L, 1);
      lua_setfield(L, -2, "ignore_error_stats_update");
      return true;
    case '_':
      lua_pushnil(L);
      return true;
    case '#':
      lua_pushboolean(L, text.starts_with('t'));
      return true;
    case '(':
      PushTableWith(L, "big_number", text);
      return true;
    case ',':
      // The line is ended by CR LF, which stops the conversion.
      PushTableWith(L, "double", strtod(text.data(), nullptr));
      return true;
    default:
      return false;
  }
}

// Attributes of the value behind them: scripts do not see those.
bool SkipPairs(lua_State* L, Cursor& cursor) {
  int64_t count = 0;
  if (!Integer(cursor, &count)) return false;
  for (int64_t i = 0; i < count * 2; i++) {
    if (!Push(L, cursor)) return false;
    lua_pop(L, 1);
  }
  return true;
}

[[gnu::noinline]] bool PushOther(lua_State* L, Cursor& cursor, uint8_t type) {
  luaL_checkstack(L, 6, "reply is nested too deeply");
  switch (type) {
    case '*':
    case '>':
      return PushArray(L, cursor);
    case '%':
      return PushKeyed(L, cursor, "map", true);
    case '~':
      return PushKeyed(L, cursor, "set", false);
    case '=':
      return PushVerbatim(L, cursor);
    case '|':
      return SkipPairs(L, cursor) && Push(L, cursor);
    default:
      return PushLine(L, cursor, type);
  }
}

// What holds other values has made room for strings and numbers.
inline __attribute__((always_inline)) bool PushInPlace(lua_State* L, Cursor& cursor) {
  if (cursor.at >= cursor.end) return false;
  const uint8_t type = *cursor.at++;
  if (type == '$') return PushBulk(L, cursor);
  if (type != ':') return PushOther(L, cursor, type);
  int64_t value = 0;
  if (!Integer(cursor, &value)) return false;
  lua_pushnumber(L, static_cast<lua_Number>(value));
  return true;
}

bool Push(lua_State* L, Cursor& cursor) { return PushInPlace(L, cursor); }

void WireNull(lua_State* L, LuaHost* host) { WireBytes(L, host, host->client_protocol == 2 ? "$-1\r\n" : "_\r\n"); }

void WireBoolean(lua_State* L, LuaHost* host, bool value) {
  if (host->script_protocol == 2) {
    if (value) WireBytes(L, host, ":1\r\n");
    else WireNull(L, host);
  } else if (host->client_protocol == 2) {
    WireBytes(L, host, value ? ":1\r\n" : ":0\r\n");
  } else {
    WireBytes(L, host, value ? "#t\r\n" : "#f\r\n");
  }
}

// A line of its own: what would end it becomes a blank.
void WireLine(lua_State* L, LuaHost* host, const char* prefix, std::string_view text) {
  WireBytes(L, host, prefix);
  const size_t from = host->wire_used;
  WireBytes(L, host, text);
  for (size_t i = from; i < host->wire_used; i++) {
    if (host->wire[i] == '\r' || host->wire[i] == '\n') host->wire[i] = ' ';
  }
  WireBytes(L, host, "\r\n");
}

void WireDouble(lua_State* L, LuaHost* host, lua_Number number) {
  char text[64];
  size_t length = 0;
  if (std::isnan(number)) length = static_cast<size_t>(snprintf(text, sizeof(text), "nan"));
  else if (number == 0) length = static_cast<size_t>(snprintf(text, sizeof(text), "%g", number));
  else length = FormatNumber(number, text);
  if (host->client_protocol == 2) WireBulk(L, host, {text, length});
  else WireLine(L, host, ",", {text, length});
}

// Pushes the table's own member and says whether it has that type; pops it otherwise.
bool Member(lua_State* L, const char* name, int type) {
  lua_pushstring(L, name);
  lua_rawget(L, -2);
  if (lua_type(L, -1) == type) return true;
  lua_pop(L, 1);
  return false;
}

void WireValue(lua_State* L, LuaHost* host, int type);

void WireMap(lua_State* L, LuaHost* host, bool pairs) {
  const MemberOrder order(L);
  const int64_t count = static_cast<int64_t>(order.Count());
  if (host->client_protocol == 2) WireHeader(L, host, '*', pairs ? count * 2 : count);
  else WireHeader(L, host, pairs ? '%' : '~', count);
  for (size_t i = 0; i < order.Count(); i++) {
    order.Push(L, i);
    lua_insert(L, -2);
    WireResult(L, host);
    if (pairs) WireResult(L, host);
    else lua_pop(L, 1);
  }
  lua_pop(L, 1);
}

bool WireVerbatim(lua_State* L, LuaHost* host) {
  if (!Member(L, "string", LUA_TSTRING)) return false;
  const std::string_view text = TextAt(L, -1);
  lua_pushliteral(L, "format");
  lua_rawget(L, -3);
  const char* format = lua_tostring(L, -1);
  if (lua_type(L, -1) != LUA_TSTRING || strlen(format) == 0) {
    lua_pop(L, 2);
    return false;
  }
  if (host->client_protocol == 2) {
    WireBulk(L, host, text);
  } else {
    char three[3] = {' ', ' ', ' '};
    for (int i = 0; i < 3 && format[i] != '\0'; i++) three[i] = format[i];
    WireHeader(L, host, '=', std::ssize(text) + 4);
    WireBytes(L, host, {three, 3});
    WireBytes(L, host, ":");
    WireBytes(L, host, text);
    WireBytes(L, host, "\r\n");
  }
  lua_pop(L, 2);
  return true;
}

// Of the table on the top, up to its first nil.
void WireArray(lua_State* L, LuaHost* host) {
  const int table = lua_gettop(L);
  // With holes this is any of their places, and never before the first.
  const size_t length = lua_objlen(L, table);
  const size_t header_at = host->wire_used;
  WireHeader(L, host, '*', static_cast<int64_t>(length));
  const size_t items_at = host->wire_used;
  size_t count = 0;
  for (; count < length; count++) {
    lua_rawgeti(L, table, static_cast<int>(count + 1));
    const int type = lua_type(L, -1);
    if (type == LUA_TNIL) break;
    WireValue(L, host, type);
  }
  if (count == length) return;
  lua_pop(L, 1);
  const size_t items_bytes = host->wire_used - items_at;
  host->wire_used = header_at;
  WireHeader(L, host, '*', static_cast<int64_t>(count));
  memmove(host->wire + host->wire_used, host->wire + items_at, items_bytes);
  host->wire_used += items_bytes;
}

// Writes the table on the top if it is one of those that stand for something else; they hold one member of that name.
bool WireSpecial(lua_State* L, LuaHost* host) {
  if (Member(L, "err", LUA_TSTRING)) {
    WireLine(L, host, "-", lua_tostring(L, -1));
  } else if (Member(L, "ok", LUA_TSTRING)) {
    WireLine(L, host, "+", lua_tostring(L, -1));
  } else if (Member(L, "double", LUA_TNUMBER)) {
    WireDouble(L, host, lua_tonumber(L, -1));
  } else if (Member(L, "map", LUA_TTABLE)) {
    WireMap(L, host, true);
  } else if (Member(L, "set", LUA_TTABLE)) {
    WireMap(L, host, false);
  } else if (Member(L, "big_number", LUA_TSTRING)) {
    const std::string_view text = TextAt(L, -1);
    if (host->client_protocol == 2) WireHeader(L, host, '$', std::ssize(text));
    WireLine(L, host, host->client_protocol == 2 ? "" : "(", text);
  } else if (Member(L, "verbatim_string", LUA_TTABLE)) {
    if (!WireVerbatim(L, host)) {
      lua_pop(L, 1);
      return false;
    }
  } else {
    return false;
  }
  lua_pop(L, 1);
  return true;
}

// Whether the table on the top has few keys, all numbers: going through them costs less than asking for seven names.
bool IsShortList(lua_State* L) {
  constexpr int kKeysMax = 6;
  lua_pushnil(L);
  for (int keys = 0; lua_next(L, -2) != 0; keys++) {
    const bool goes_on = keys < kKeysMax && lua_type(L, -2) == LUA_TNUMBER;
    lua_pop(L, goes_on ? 1 : 2);
    if (!goes_on) return false;
  }
  return true;
}

void WireTable(lua_State* L, LuaHost* host) {
  if (lua_checkstack(L, 8) == 0) WireBytes(L, host, "-ERR reached lua stack limit\r\n");
  else if (IsShortList(L) || !WireSpecial(L, host)) WireArray(L, host);
}

inline void WireValue(lua_State* L, LuaHost* host, int type) {
  switch (type) {
    case LUA_TSTRING:
      WireBulk(L, host, TextAt(L, -1));
      break;
    case LUA_TBOOLEAN:
      WireBoolean(L, host, lua_toboolean(L, -1) != 0);
      break;
    case LUA_TNUMBER:
      WireHeader(L, host, ':', ToInt64(lua_tonumber(L, -1)));
      break;
    case LUA_TTABLE:
      WireTable(L, host);
      break;
    default:
      WireNull(L, host);
  }
  lua_pop(L, 1);
}

}  // namespace

bool PushReply(lua_State* L, const uint8_t* reply, size_t length) {
  Cursor cursor{reply, reply + length};
  return PushInPlace(L, cursor) && cursor.at == cursor.end;
}

void WireResult(lua_State* L, LuaHost* host) { WireValue(L, host, lua_type(L, -1)); }

size_t FormatNumber(lua_Number number, char (&text)[64]) {
  char* const limit = text + sizeof(text) - 1;
  const int64_t whole = std::fabs(number) <= 0x1p62 ? static_cast<int64_t>(number) : 0;
  if (static_cast<lua_Number>(whole) == number) return std::to_chars(text, limit, whole).ptr - text;
  // Of a NaN, LuaJIT keeps no sign; x86 makes it negative.
  if (std::isnan(number)) return snprintf(text, sizeof(text), "-nan");
  char* end = std::to_chars(text, limit, number, std::chars_format::scientific).ptr;
  if (std::isinf(number)) return end - text;
  *end = '\0';
  char* const e = std::find(text, end, 'e');
  const int exponent = std::atoi(e + 1);
  const int last_digit_exponent = exponent - std::max(static_cast<int>(e - text) - (number < 0 ? 3 : 2), 0);
  if (last_digit_exponent > 7 || (last_digit_exponent < -6 && std::abs(exponent) > 3)) {
    end = std::to_chars(e + 2, limit, std::abs(exponent)).ptr;
  } else if (last_digit_exponent < 0) {
    end = std::to_chars(text, limit, number, std::chars_format::fixed).ptr;
  } else {
    end = std::fill_n(std::remove(text, e, '.'), last_digit_exponent, '0');
  }
  return end - text;
}

}  // namespace millrace
