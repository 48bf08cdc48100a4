// MessagePack as Redis' cmsgpack speaks it: numbers without a fraction are integers, tables whose keys are 1..n arrays.

#include <bit>
#include <cstdint>

#include "lua/lua_integers.h"
#include "lua/lua_library.h"
#include "lua/lua_order.h"
#include "lua/lua_output.h"

namespace millrace {
namespace {

// Deeper tables are packed as nil, so that a cycle ends.
constexpr int kDepthMax = 16;

// A type byte and `size` bytes of `value`, big-endian.
void PutNumber(Output* out, uint8_t type, uint64_t value, int size) {
  char* at = out->Reserve(1 + sizeof(value));
  *at++ = static_cast<char>(type);
  while (size-- > 0) *at++ = static_cast<char>(value >> (8 * size));
  out->EndAt(at);
}

void PackInteger(Output* out, int64_t value) {
  const uint64_t bits = static_cast<uint64_t>(value);
  if (value >= 0) {
    if (value <= 127) out->Put(static_cast<char>(value));
    else if (value <= 0xff) PutNumber(out, 0xcc, bits, 1);
    else if (value <= 0xffff) PutNumber(out, 0xcd, bits, 2);
    else if (value <= 0xffffffffLL) PutNumber(out, 0xce, bits, 4);
    else PutNumber(out, 0xcf, bits, 8);
  } else if (value >= -32) {
    out->Put(static_cast<char>(value));
  } else if (value >= -128) {
    PutNumber(out, 0xd0, bits, 1);
  } else if (value >= -32768) {
    PutNumber(out, 0xd1, bits, 2);
  } else if (value >= -2147483648LL) {
    PutNumber(out, 0xd2, bits, 4);
  } else {
    PutNumber(out, 0xd3, bits, 8);
  }
}

void PackNumber(Output* out, lua_Number number) {
  const int64_t whole = ToInt64(number);
  const float narrow = static_cast<float>(number);
  if (static_cast<lua_Number>(whole) == number) PackInteger(out, whole);
  else if (narrow == number) PutNumber(out, 0xca, std::bit_cast<uint32_t>(narrow), 4);
  else PutNumber(out, 0xcb, std::bit_cast<uint64_t>(number), 8);
}

void PackString(Output* out, std::string_view text) {
  const size_t length = text.size();
  if (length < 32) out->Put(static_cast<char>(0xa0 | length));
  else if (length <= 0xff) PutNumber(out, 0xd9, length, 1);
  else if (length <= 0xffff) PutNumber(out, 0xda, length, 2);
  else PutNumber(out, 0xdb, length, 4);
  out->Put(text);
}

void PackCount(Output* out, size_t count, uint8_t fixed, uint8_t wide) {
  if (count <= 15) out->Put(static_cast<char>(fixed | count));
  else if (count <= 0xffff) PutNumber(out, wide, count, 2);
  else PutNumber(out, static_cast<uint8_t>(wide + 1), count, 4);
}

void PackValue(Output* out, int depth);

void PackTable(Output* out, int depth) {
  lua_State* L = out->L;
  int64_t length = 0;
  if (const int64_t count = CountIndexes(L, &length); count == length) {
    PackCount(out, static_cast<size_t>(length), 0x90, 0xdc);
    for (int64_t i = 1; i <= length; i++) {
      lua_rawgeti(L, -1, static_cast<int>(i));
      PackValue(out, depth + 1);
    }
    return;
  }
  const MemberOrder order(L);
  PackCount(out, order.Count(), 0x80, 0xde);
  for (size_t i = 0; i < order.Count(); i++) {
    order.Push(L, i);
    lua_insert(L, -2);
    PackValue(out, depth + 1);
    PackValue(out, depth + 1);
  }
  lua_pop(L, 1);
}

// Packs the value on the top and pops it.
void PackValue(Output* out, int depth) {
  lua_State* L = out->L;
  luaL_checkstack(L, 6, "in function mp_check");
  int type = lua_type(L, -1);
  if (type == LUA_TTABLE && depth == kDepthMax) type = LUA_TNIL;
  switch (type) {
    case LUA_TSTRING:
      PackString(out, TextAt(L, -1));
      break;
    case LUA_TBOOLEAN:
      out->Put(lua_toboolean(L, -1) != 0 ? '\xc3' : '\xc2');
      break;
    case LUA_TNUMBER:
      PackNumber(out, lua_tonumber(L, -1));
      break;
    case LUA_TTABLE:
      PackTable(out, depth);
      break;
    default:
      out->Put('\xc0');
  }
  lua_pop(L, 1);
}

int Pack(lua_State* L) {
  const int count = lua_gettop(L);
  if (count == 0) return luaL_argerror(L, 0, "MessagePack pack needs input.");
  luaL_checkstack(L, 8, "Too many arguments for MessagePack pack.");
  Output out(L);
  for (int i = 1; i <= count; i++) {
    lua_pushvalue(L, i);
    PackValue(&out, 0);
  }
  out.PushResult();
  return 1;
}

struct Input {
  lua_State* L;
  const uint8_t* at;
  const uint8_t* end;
};

void Need(Input* in, size_t bytes) {
  if (static_cast<size_t>(in->end - in->at) < bytes) luaL_error(in->L, "Missing bytes in input.");
}

// Takes `size` bytes, big-endian.
uint64_t Take(Input* in, int size) {
  Need(in, static_cast<size_t>(size));
  uint64_t value = 0;
  for (int i = 0; i < size; i++) value = value << 8 | *in->at++;
  return value;
}

void UnpackValue(Input* in);

void UnpackString(Input* in, size_t length) {
  Need(in, length);
  lua_pushlstring(in->L, reinterpret_cast<const char*>(in->at), length);
  in->at += length;
}

void UnpackArray(Input* in, size_t count) {
  lua_State* L = in->L;
  lua_newtable(L);
  for (size_t i = 1; i <= count; i++) {
    lua_pushnumber(L, static_cast<lua_Number>(i));
    UnpackValue(in);
    lua_settable(L, -3);
  }
}

void UnpackMap(Input* in, size_t count) {
  lua_State* L = in->L;
  lua_newtable(L);
  for (size_t i = 0; i < count; i++) {
    UnpackValue(in);
    UnpackValue(in);
    lua_settable(L, -3);
  }
}

// Types 0xc0 to 0xdf.
void UnpackTyped(Input* in, uint8_t type) {
  lua_State* L = in->L;
  switch (type) {
    case 0xc0:
      return lua_pushnil(L);
    case 0xc2:
    case 0xc3:
      return lua_pushboolean(L, type == 0xc3);
    case 0xca:
      return lua_pushnumber(L, std::bit_cast<float>(static_cast<uint32_t>(Take(in, 4))));
    case 0xcb:
      return lua_pushnumber(L, std::bit_cast<double>(Take(in, 8)));
    case 0xcc:
    case 0xcd:
    case 0xce:
    case 0xcf:
      // The largest are read as signed, as Redis does.
      return lua_pushnumber(L, static_cast<lua_Number>(static_cast<int64_t>(Take(in, 1 << (type - 0xcc)))));
    case 0xd0:
      return lua_pushnumber(L, static_cast<int8_t>(Take(in, 1)));
    case 0xd1:
      return lua_pushnumber(L, static_cast<int16_t>(Take(in, 2)));
    case 0xd2:
      return lua_pushnumber(L, static_cast<int32_t>(Take(in, 4)));
    case 0xd3:
      return lua_pushnumber(L, static_cast<lua_Number>(static_cast<int64_t>(Take(in, 8))));
    case 0xd9:
    case 0xda:
    case 0xdb:
      return UnpackString(in, Take(in, 1 << (type - 0xd9)));
    case 0xdc:
    case 0xdd:
      return UnpackArray(in, Take(in, type == 0xdc ? 2 : 4));
    case 0xde:
    case 0xdf:
      return UnpackMap(in, Take(in, type == 0xde ? 2 : 4));
    default:
      luaL_error(L, "Bad data format in input.");
  }
}

void UnpackValue(Input* in) {
  lua_State* L = in->L;
  // Lua's own bound of the stack is that of the nesting.
  luaL_checkstack(L, 6, "too many return values at once; use unpack_one or unpack_limit instead.");
  const uint8_t type = static_cast<uint8_t>(Take(in, 1));
  if (type < 0x80) lua_pushnumber(L, type);
  else if (type >= 0xe0) lua_pushnumber(L, static_cast<int8_t>(type));
  else if (type < 0x90) UnpackMap(in, type & 15);
  else if (type < 0xa0) UnpackArray(in, type & 15);
  else if (type < 0xc0) UnpackString(in, type & 31);
  else UnpackTyped(in, type);
}

// Up to `limit` values (0: all) from `offset`; with a limit the offset of what is left (or -1) comes first.
int UnpackFrom(lua_State* L, int64_t limit, int64_t offset) {
  size_t length = 0;
  const char* bytes = luaL_checklstring(L, 1, &length);
  if (limit < 0 || offset < 0) {
    return luaL_error(L, "Invalid request to unpack with offset of %d and limit of %d.", static_cast<int>(offset),
                      static_cast<int>(length));
  }
  if (offset > static_cast<int64_t>(length)) {
    return luaL_error(L, "Start offset %d greater than input length %d.", static_cast<int>(offset),
                      static_cast<int>(length));
  }
  const uint8_t* start = reinterpret_cast<const uint8_t*>(bytes);
  Input in = {L, start + offset, start + length};
  const bool all = limit == 0;
  int count = 0;
  for (; in.at < in.end && (all || count < limit); count++) UnpackValue(&in);
  if (all) return count;
  luaL_checkstack(L, 1, "too many return values at once; use unpack_one or unpack_limit instead.");
  lua_pushnumber(L, in.at == in.end ? -1 : static_cast<lua_Number>(in.at - start));
  lua_insert(L, 2);
  return count + 1;
}

int Unpack(lua_State* L) {
  luaL_checkstring(L, 1);
  lua_settop(L, 1);
  return UnpackFrom(L, 0, 0);
}

int UnpackOne(lua_State* L) {
  const int64_t offset = OptInteger(L, 2, 0);
  lua_settop(L, 1);
  return UnpackFrom(L, 1, offset);
}

int UnpackLimit(lua_State* L) {
  const int64_t limit = CheckInteger(L, 2);
  const int64_t offset = OptInteger(L, 3, 0);
  lua_settop(L, 1);
  return UnpackFrom(L, limit, offset);
}

}  // namespace

void PushCmsgpack(lua_State* L) {
  lua_newtable(L);
  SetField(L, "pack", Pack);
  SetField(L, "unpack", Unpack);
  SetField(L, "unpack_one", UnpackOne);
  SetField(L, "unpack_limit", UnpackLimit);
  SetField(L, "_NAME", "cmsgpack");
  // What scripts look at to know the behaviour they get.
  SetField(L, "_VERSION", "lua-cmsgpack 0.4.0");
}

}  // namespace millrace
