#include "lua/lua_json.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdint>

#include "lua/lua_order.h"
#include "lua/lua_output.h"

// JSON as Redis' cjson writes it: its number format, its rules for sparse arrays, its messages.

namespace millrace {
namespace {

struct JsonOutput : Output {
  using Output::Output;
  const JsonConfig* const config = JsonConfigOf(L);
};

void PutString(JsonOutput* out, std::string_view text) {
  constexpr char kHex[] = "0123456789abcdef";
  // The longest escape has six characters.
  if (text.size() > (SIZE_MAX - 2) / 6) luaL_error(out->L, "not enough memory");
  char* at = out->Reserve(text.size() * 6 + 2);
  *at++ = '"';
  for (const uint8_t byte : text) {
    if (byte >= 0x20 && byte != '"' && byte != '/' && byte != '\\' && byte != 0x7f) {
      *at++ = static_cast<char>(byte);
    } else if (const size_t escape = kEscapedBytes.find(byte); escape != kEscapedBytes.npos) {
      *at++ = '\\';
      *at++ = kEscapeLetters[escape];
    } else {
      at = std::copy_n("\\u00", 4, at);
      *at++ = kHex[byte >> 4];
      *at++ = kHex[byte & 15];
    }
  }
  *at++ = '"';
  out->EndAt(at);
}

int Unsupported(lua_State* L, int index, const char* reason) {
  return luaL_error(L, "Cannot serialise %s: %s", luaL_typename(L, index), reason);
}

void PutNumber(JsonOutput* out, int index) {
  const lua_Number number = lua_tonumber(out->L, index);
  const JsonConfig* config = out->config;
  if (!std::isfinite(number)) {
    if (config->encode_invalid_numbers == 0) Unsupported(out->L, index, "must not be NaN or Inf");
    if (config->encode_invalid_numbers == 2) return out->Put("null");
    return out->Put(std::isnan(number) ? "nan" : number > 0 ? "inf" : "-inf");
  }
  char* at = out->Reserve(32);
  // The digits of "%.*g", several times as fast.
  out->EndAt(std::to_chars(at, at + 32, number, std::chars_format::general, config->precision).ptr);
}

// Number of elements when the table on the top is an array; -1 when it is an object.
int64_t ArrayLength(JsonOutput* out) {
  lua_State* L = out->L;
  if (luaL_getmetafield(L, -1, kArrayMark) != 0) {
    const bool marked = lua_toboolean(L, -1) != 0;
    lua_pop(L, 1);
    if (marked) return static_cast<int64_t>(lua_objlen(L, -1));
  }
  int64_t highest = 0;
  const int64_t items = CountIndexes(L, &highest);
  // An empty table is an object.
  if (items <= 0) return -1;
  const JsonConfig* config = out->config;
  if (config->sparse_ratio > 0 && highest > items * config->sparse_ratio && highest > config->sparse_safe) {
    if (config->sparse_convert == 0) Unsupported(L, -1, "excessively sparse array");
    return -1;
  }
  return highest;
}

void PutValue(JsonOutput* out, int depth);

void PutArray(JsonOutput* out, int64_t length, int depth) {
  lua_State* L = out->L;
  out->Put('[');
  for (int64_t i = 1; i <= length; i++) {
    if (i > 1) out->Put(',');
    lua_rawgeti(L, -1, static_cast<int>(i));
    PutValue(out, depth);
    lua_pop(L, 1);
  }
  out->Put(']');
}

void PutObject(JsonOutput* out, int depth) {
  lua_State* L = out->L;
  out->Put('{');
  const MemberOrder order(L);
  for (size_t i = 0; i < order.Count(); i++) {
    if (i > 0) out->Put(',');
    order.Push(L, i);
    const int type = lua_type(L, -2);
    if (type == LUA_TNUMBER) {
      out->Put('"');
      PutNumber(out, -2);
      out->Put('"');
    } else if (type == LUA_TSTRING) {
      PutString(out, TextAt(L, -2));
    } else {
      Unsupported(L, -2, "table key must be a number or string");
    }
    out->Put(':');
    PutValue(out, depth);
    lua_pop(L, 2);
  }
  lua_pop(L, 1);
  out->Put('}');
}

void PutValue(JsonOutput* out, int depth) {
  lua_State* L = out->L;
  switch (lua_type(L, -1)) {
    case LUA_TSTRING:
      return PutString(out, TextAt(L, -1));
    case LUA_TNUMBER:
      return PutNumber(out, -1);
    case LUA_TBOOLEAN:
      return out->Put(lua_toboolean(L, -1) != 0 ? "true" : "false");
    case LUA_TNIL:
      return out->Put("null");
    case LUA_TLIGHTUSERDATA:
      if (lua_touserdata(L, -1) == nullptr) return out->Put("null");
      break;
    case LUA_TTABLE: {
      if (depth + 1 > out->config->encode_depth_max || lua_checkstack(L, 6) == 0) {
        luaL_error(L, "Cannot serialise, excessive nesting (%d)", depth + 1);
      }
      const int64_t array = ArrayLength(out);
      if (array >= 0) return PutArray(out, array, depth + 1);
      return PutObject(out, depth + 1);
    }
    default:
      break;
  }
  Unsupported(L, -1, "type not supported");
}

}  // namespace

int EncodeJson(lua_State* L) {
  luaL_argcheck(L, lua_gettop(L) == 1, 1, "expected 1 argument");
  JsonOutput out(L);
  lua_pushvalue(L, 1);
  PutValue(&out, 0);
  out.PushResult();
  return 1;
}

}  // namespace millrace
