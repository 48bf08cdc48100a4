// Binary records by a format: b B h H l L T i[n] I[n] c[n] s x f d, with < > = for the byte order and ![n] for the
// alignment of what follows.

#include <algorithm>
#include <bit>
#include <cctype>
#include <climits>
#include <cmath>
#include <cstdint>
#include <cstring>

#include "lua/lua_integers.h"
#include "lua/lua_library.h"
#include "lua/lua_stack.h"

namespace millrace {
namespace {

constexpr int kIntegerBytesMax = 32;
constexpr int kAlignMax = 16;
// What struct.unpack keeps on the stack beneath its results.
constexpr int kUnpackArguments = 2;

struct Layout {
  bool little = true;
  int align = 1;
};

bool IsDigit(char c) { return c >= '0' && c <= '9'; }
bool IsNumber(char option) { return strchr("bBhHlLTiIfd", option) != nullptr; }

// A decimal number in the format, or `otherwise` when there is none.
int Number(lua_State* L, const char** format, int otherwise) {
  if (!IsDigit(**format)) return otherwise;
  int value = 0;
  do {
    if (value > INT_MAX / 10 || value * 10 > INT_MAX - (**format - '0')) luaL_error(L, "integral size overflow");
    value = value * 10 + (*(*format)++ - '0');
  } while (IsDigit(**format));
  return value;
}

size_t SizeOf(lua_State* L, char option, const char** format) {
  switch (option) {
    case 'b':
    case 'B':
    case 'x':
      return 1;
    case 'h':
    case 'H':
      return sizeof(short);
    case 'l':
    case 'L':
      return sizeof(long);
    case 'T':
      return sizeof(size_t);
    case 'f':
      return sizeof(float);
    case 'd':
      return sizeof(double);
    case 'c':
      return static_cast<size_t>(Number(L, format, 1));
    case 'i':
    case 'I': {
      const int size = Number(L, format, sizeof(int));
      if (size > kIntegerBytesMax) {
        luaL_error(L, "integral size %d is larger than limit of %d", size, kIntegerBytesMax);
      }
      return static_cast<size_t>(size);
    }
    default:
      return 0;
  }
}

// Bytes of padding in front of an option of `size` bytes at offset `total`.
size_t Padding(size_t size, const Layout& layout, char option, size_t total) {
  if (size == 0 || option == 'c') return 0;
  const size_t align = std::min<size_t>(size, layout.align);
  return (align - (total & (align - 1))) & (align - 1);
}

// Options that change the layout instead of holding a value.
void Control(lua_State* L, char option, const char** format, Layout* layout) {
  switch (option) {
    case ' ':
      return;
    case '>':
      layout->little = false;
      return;
    case '<':
      layout->little = true;
      return;
    case '!': {
      const int align = Number(L, format, kAlignMax / 2);
      if (align == 0 || (align & (align - 1)) != 0) luaL_error(L, "alignment %d is not a power of 2", align);
      layout->align = align;
      return;
    }
    default:
      luaL_argerror(L, 1, lua_pushfstring(L, "invalid format option '%c'", option));
  }
}

// The bits that stand for the number under an option of integers, 'f' or 'd'.
uint64_t BitsOf(char option, lua_Number number) {
  if (option == 'f') return std::bit_cast<uint32_t>(static_cast<float>(number));
  if (option == 'd') return std::bit_cast<uint64_t>(number);
  return std::isnan(number) ? 0 : ToUint64(number);
}

// The reverse of BitsOf(), for `size` bytes.
lua_Number NumberOf(char option, uint64_t bits, size_t size) {
  if (option == 'f') return std::bit_cast<float>(static_cast<uint32_t>(bits));
  if (option == 'd') return std::bit_cast<double>(bits);
  if (option < 'a') return static_cast<lua_Number>(bits);
  const uint64_t sign = size < 8 && size > 0 ? uint64_t{1} << (size * 8 - 1) : 0;
  return static_cast<lua_Number>(static_cast<int64_t>((bits ^ sign) - sign));
}

void AddBits(luaL_Buffer* buffer, uint64_t bits, size_t size, bool little) {
  char bytes[kIntegerBytesMax];
  for (size_t i = 0; i < size; i++, bits >>= 8) bytes[little ? i : size - 1 - i] = static_cast<char>(bits);
  luaL_addlstring(buffer, bytes, size);
}

uint64_t BitsAt(const char* bytes, size_t size, bool little) {
  uint64_t bits = 0;
  for (size_t i = 0; i < size; i++) bits = bits << 8 | static_cast<uint8_t>(bytes[little ? size - 1 - i : i]);
  return bits;
}

int Pack(lua_State* L) {
  const char* format = luaL_checkstring(L, 1);
  Layout layout;
  int argument = 2;
  size_t total = 0;
  luaL_Buffer buffer;
  // Marks the end of the arguments, for the error that says one is missing.
  lua_pushnil(L);
  luaL_buffinit(L, &buffer);
  while (*format != '\0') {
    const char option = *format++;
    size_t size = SizeOf(L, option, &format);
    const size_t padding = Padding(size, layout, option, total);
    total += padding;
    for (size_t i = 0; i < padding; i++) luaL_addchar(&buffer, 0);
    if (IsNumber(option)) {
      AddBits(&buffer, BitsOf(option, luaL_checknumber(L, argument++)), size, layout.little);
    } else if (option == 'x') {
      luaL_addchar(&buffer, 0);
    } else if (option == 'c' || option == 's') {
      const std::string_view text = CheckText(L, argument++);
      if (size == 0) size = text.size();
      luaL_argcheck(L, text.size() >= size, argument, "string too short");
      // With the zero behind the text.
      if (option == 's') size++;
      luaL_addlstring(&buffer, text.data(), size);
    } else {
      Control(L, option, &format, &layout);
    }
    total += size;
  }
  luaL_pushresult(&buffer);
  return 1;
}

// Pushes the string of an option 'c' or 's' at the start of `rest`; returns how many bytes it took.
size_t UnpackString(lua_State* L, char option, size_t size, std::string_view rest) {
  if (option == 's') {
    size = rest.find('\0');
    if (size == rest.npos) luaL_error(L, "unfinished string in data");
  } else if (size == 0) {
    // Its length is the number read before it, which it replaces.
    if (lua_gettop(L) == kUnpackArguments || lua_isnumber(L, -1) == 0) {
      luaL_error(L, "format 'c0' needs a previous size");
    }
    const lua_Number wanted = lua_tonumber(L, -1);
    lua_pop(L, 1);
    luaL_argcheck(L, wanted >= 0 && wanted <= static_cast<lua_Number>(rest.size()), 2, "data string too short");
    size = static_cast<size_t>(wanted);
  }
  lua_pushlstring(L, rest.data(), size);
  return option == 's' ? size + 1 : size;
}

int Unpack(lua_State* L) {
  const char* format = luaL_checkstring(L, 1);
  const std::string_view data = CheckText(L, 2);
  const int64_t start = OptInteger(L, 3, 1);
  luaL_argcheck(L, start != 0, 3, "offset must be 1 or greater");
  luaL_argcheck(L, start > 0, 2, "data string too short");
  size_t position = static_cast<size_t>(start - 1);
  Layout layout;
  lua_settop(L, kUnpackArguments);
  while (*format != '\0') {
    const char option = *format++;
    size_t size = SizeOf(L, option, &format);
    position += Padding(size, layout, option, position);
    luaL_argcheck(L, size <= data.size() && position <= data.size() - size, 2, "data string too short");
    luaL_checkstack(L, 2, "too many results");
    const std::string_view rest = data.substr(position);
    if (IsNumber(option)) lua_pushnumber(L, NumberOf(option, BitsAt(rest.data(), size, layout.little), size));
    else if (option == 'c' || option == 's') size = UnpackString(L, option, size, rest);
    else if (option != 'x') Control(L, option, &format, &layout);
    position += size;
  }
  lua_pushnumber(L, static_cast<lua_Number>(position + 1));
  return lua_gettop(L) - kUnpackArguments;
}

int Size(lua_State* L) {
  const char* format = luaL_checkstring(L, 1);
  Layout layout;
  size_t total = 0;
  while (*format != '\0') {
    const char option = *format++;
    const size_t size = SizeOf(L, option, &format);
    total += Padding(size, layout, option, total);
    if (option == 's') luaL_argerror(L, 1, "option 's' has no fixed size");
    if (option == 'c' && size == 0) luaL_argerror(L, 1, "option 'c0' has no fixed size");
    if (isalnum(static_cast<unsigned char>(option)) == 0) Control(L, option, &format, &layout);
    total += size;
  }
  lua_pushnumber(L, static_cast<lua_Number>(total));
  return 1;
}

}  // namespace

void PushStruct(lua_State* L) {
  lua_newtable(L);
  SetField(L, "pack", Pack);
  SetField(L, "unpack", Unpack);
  SetField(L, "size", Size);
}

}  // namespace millrace
