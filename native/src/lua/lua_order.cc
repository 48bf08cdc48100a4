#include "lua/lua_order.h"

#include <algorithm>
#include <bit>
#include <cmath>

#include "lua/lua_stack.h"

namespace millrace {
namespace {

constexpr size_t kFree = SIZE_MAX;
// Array parts have 2^0 to 2^26 places.
constexpr int kArrayBitsMax = 26;

uint32_t HashOfText(std::string_view text) {
  uint32_t hash = static_cast<uint32_t>(text.size());
  const size_t step = (text.size() >> 5) + 1;
  for (size_t at = text.size(); at >= step; at -= step) {
    hash ^= (hash << 5) + (hash >> 2) + static_cast<uint8_t>(text[at - 1]);
  }
  return hash;
}

uint32_t HashOfNumber(lua_Number number) {
  const auto bits = std::bit_cast<uint64_t>(number);
  return number == 0 ? 0 : static_cast<uint32_t>(bits + (bits >> 32));
}

bool IsIndex(lua_Number number, lua_Number max) { return number >= 1 && number <= max && std::floor(number) == number; }

}  // namespace

int64_t CountIndexes(lua_State* L, int64_t* highest) {
  int64_t count = *highest = 0;
  for (lua_pushnil(L); lua_next(L, -2) != 0; count++) {
    lua_pop(L, 1);
    const lua_Number key = lua_type(L, -1) == LUA_TNUMBER ? lua_tonumber(L, -1) : 0;
    if (!IsIndex(key, 0x1p53)) {
      lua_pop(L, 1);
      return -1;
    }
    *highest = std::max(*highest, static_cast<int64_t>(key));
  }
  return count;
}

struct MemberOrder::Key {
  int type;
  // Of a number or boolean.
  lua_Number number = 0;
  // Of a string, which the table holds.
  std::string_view text = {};

  // Any order would do that depends on the keys alone.
  auto operator<=>(const Key&) const = default;
};

MemberOrder::MemberOrder(lua_State* L) : table_(lua_gettop(L)) {
  bool plain = true;
  for (lua_pushnil(L); lua_next(L, table_) != 0; lua_pop(L, 1)) {
    count_++;
    const int type = lua_type(L, -2);
    if (type != LUA_TSTRING && type != LUA_TNUMBER && type != LUA_TBOOLEAN) plain = false;
  }
  if (count_ == 0) {
    lua_pushnil(L);
    return;
  }
  if (!plain) {
    // Keys that are tables or functions have no order: they are put into an array as they come.
    lua_createtable(L, static_cast<int>(count_), 0);
    int i = 0;
    for (lua_pushnil(L); lua_next(L, table_) != 0; lua_pop(L, 1)) {
      lua_pushvalue(L, -2);
      lua_rawseti(L, table_ + 1, ++i);
    }
    return;
  }
  const size_t places = std::bit_ceil(count_);
  void* room = lua_newuserdata(L, count_ * (sizeof(Key) + sizeof(size_t)) + places * sizeof(size_t));
  keys_ = static_cast<Key*>(room);
  order_ = reinterpret_cast<size_t*>(keys_ + count_);
  Collect(L);
  std::sort(keys_, keys_ + count_);
  Arrange();
}

void MemberOrder::Collect(lua_State* L) {
  Key* key = keys_;
  for (lua_pushnil(L); lua_next(L, table_) != 0; lua_pop(L, 1), key++) {
    *key = {lua_type(L, -2)};
    if (key->type == LUA_TSTRING) key->text = TextAt(L, -2);
    else if (key->type == LUA_TNUMBER) key->number = lua_tonumber(L, -2);
    else key->number = lua_toboolean(L, -2);
  }
}

void MemberOrder::Arrange() {
  // The array part is the largest power of two of which more than half is in use.
  size_t in_slice[kArrayBitsMax + 1] = {};
  for (size_t i = 0; i < count_; i++) {
    const Key& key = keys_[i];
    if (key.type != LUA_TNUMBER || !IsIndex(key.number, 1 << kArrayBitsMax)) continue;
    in_slice[std::bit_width(static_cast<uint64_t>(key.number) - 1)]++;
  }
  lua_Number array = 0;
  size_t below = 0;
  for (int bits = 0; bits <= kArrayBitsMax; bits++) {
    below += in_slice[bits];
    if (below > (size_t{1} << bits) / 2) array = static_cast<lua_Number>(size_t{1} << bits);
  }
  size_t ordered = 0;
  const auto in_array = [array](const Key& key) { return key.type == LUA_TNUMBER && IsIndex(key.number, array); };
  for (size_t i = 0; i < count_; i++) {
    if (in_array(keys_[i])) order_[ordered++] = i;
  }
  if (ordered == count_) return;

  const size_t places = std::bit_ceil(count_ - ordered);
  size_t* nodes = order_ + count_;
  std::fill(nodes, nodes + places, kFree);
  const auto place_of = [places](const Key& key) -> size_t {
    if (key.type == LUA_TSTRING) return HashOfText(key.text) & (places - 1);
    if (key.type == LUA_TBOOLEAN) return static_cast<size_t>(key.number) & (places - 1);
    return HashOfNumber(key.number) % ((places - 1) | 1);
  };
  size_t last_free = places;
  for (size_t i = 0; i < count_; i++) {
    if (in_array(keys_[i])) continue;
    const size_t place = place_of(keys_[i]);
    if (nodes[place] == kFree) {
      nodes[place] = i;
      continue;
    }
    do last_free--;
    while (nodes[last_free] != kFree);
    // Who sits in a place that is not its own moves out.
    const bool moves = place_of(keys_[nodes[place]]) != place;
    nodes[last_free] = moves ? nodes[place] : i;
    if (moves) nodes[place] = i;
  }
  for (size_t i = 0; i < places; i++) {
    if (nodes[i] != kFree) order_[ordered++] = nodes[i];
  }
}

void MemberOrder::Push(lua_State* L, size_t i) const {
  if (keys_ == nullptr) {
    lua_rawgeti(L, table_ + 1, static_cast<int>(i) + 1);
  } else {
    const Key& key = keys_[order_[i]];
    if (key.type == LUA_TSTRING) PushValue(L, key.text);
    else if (key.type == LUA_TNUMBER) lua_pushnumber(L, key.number);
    else lua_pushboolean(L, key.number != 0);
  }
  lua_pushvalue(L, -1);
  lua_rawget(L, table_);
}

}  // namespace millrace
