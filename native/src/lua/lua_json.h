// The library `cjson`: its two halves, and the settings they share.
#pragma once

#include <string_view>

#include <lua.hpp>

namespace millrace {

struct JsonConfig {
  int sparse_convert = 0;
  int sparse_ratio = 2;
  int sparse_safe = 10;
  int encode_depth_max = 1000;
  int decode_depth_max = 1000;
  int precision = 14;
  // 0 refuses NaN and infinities, 1 writes them, 2 writes null.
  int encode_invalid_numbers = 0;
  int decode_invalid_numbers = 1;
  int keep_buffer = 1;
  int mark_arrays = 0;
};

// A table whose metatable has this field is encoded as an array, even if it is empty.
constexpr char kArrayMark[] = "__is_cjson_array";

// The bytes that are escaped by a backslash and a letter, and those letters.
constexpr std::string_view kEscapedBytes = "\"\\/\b\t\n\f\r";
constexpr std::string_view kEscapeLetters = "\"\\/btnfr";

// Pushes the library's table. Returns the settings of the new table, which live as long as the table's functions.
JsonConfig* PushCjson(lua_State* L);

// cjson.encode and cjson.decode; upvalue 1 is a userdata that holds the JsonConfig.
int EncodeJson(lua_State* L);
int DecodeJson(lua_State* L);

inline JsonConfig* JsonConfigOf(lua_State* L) {
  return static_cast<JsonConfig*>(lua_touserdata(L, lua_upvalueindex(1)));
}

}  // namespace millrace
