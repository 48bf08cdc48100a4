#include "lua/lua_constructors.h"

#include <algorithm>
#include <vector>

#include "lua/lua_source.h"
#include "lua/lua_stack.h"

namespace millrace {
namespace {

// The rewrite's memory is outside the interpreter's limit.
constexpr size_t kSourceBytesMax = 4 << 20;
// Beyond about twice this, LuaJIT does not size a table from its constructor.
constexpr int kItemsMax = 1024;
// So many items can be passed as arguments, each of which takes a register.
constexpr int kArgumentsMax = 16;
// Keeps an item out of LuaJIT's template tables, whose array parts grow in powers of two. No operator binds less
// tightly than `or`, so nothing in the item can fold the test away.
constexpr char kNotConstant[] = " 0~=0 or ";

// Lua 5.1 rounds a constructor's number of items up to four significant bits.
int ArraySize(int items) {
  int shift = 0;
  for (; items >= 16; shift++) items = (items + 1) / 2;
  return items << shift;
}

// A number or a comparison operator may come as several tokens.
class Lexer {
 public:
  explicit Lexer(std::string_view source) : rest_(source) {}

  // Empty at the end.
  std::string_view Next() {
    for (;;) {
      Take(rest_.find_first_not_of(" \t\n\v\f\r"));
      if (!rest_.starts_with("--")) return Take(TokenLength());
      Take(2);
      const size_t length = LongStringLength(rest_);
      Take(length > 0 ? length : rest_.find_first_of("\r\n"));
    }
  }

 private:
  std::string_view rest_;

  std::string_view Take(size_t length) {
    const std::string_view taken = rest_.substr(0, length);
    rest_.remove_prefix(taken.size());
    return taken;
  }

  size_t TokenLength() const {
    if (rest_.empty()) return 0;
    if (IsNameByte(rest_[0])) return std::find_if_not(rest_.begin(), rest_.end(), IsNameByte) - rest_.begin();
    if (rest_[0] == '"' || rest_[0] == '\'') {
      size_t end = 1;
      while (end < rest_.size() && rest_[end] != rest_[0]) end += rest_[end] == '\\' ? 2 : 1;
      return end + 1;
    }
    if (rest_.starts_with("...")) return 3;
    return rest_.starts_with("==") || rest_.starts_with("..") ? 2 : std::max<size_t>(LongStringLength(rest_), 1);
  }
};

bool IsString(std::string_view token) {
  return token.size() > 1 && (token[0] == '"' || token[0] == '\'' || token[0] == '[');
}

bool IsOperator(std::string_view token) {
  return token.find_first_of("+-*/%^#<>=~") == 0 || token == ".." || token == "and" || token == "or" || token == "not";
}

bool MayBeginConstant(std::string_view token) {
  return IsString(token) || token.find_first_of("0123456789.-(") == 0 || token == "nil" || token == "true" ||
         token == "false" || token == "not";
}

// Recursion is bounded by the compiler's limit on nesting.
class Rewriter {
 public:
  explicit Rewriter(std::string_view source)
      : source_(source), lexer_(source), previous_(source.substr(0, 0)), token_(lexer_.Next()) {}

  std::string Run() {
    while (!token_.empty()) Element();
    if (edits_.empty()) return {};
    std::stable_sort(edits_.begin(), edits_.end(), [](const Edit& a, const Edit& b) {
      return a.old.data() != b.old.data() ? a.old.data() < b.old.data() : a.old.size() < b.old.size();
    });
    std::string text;
    const char* copied = source_.data();
    for (const Edit& edit : edits_) {
      text.append(copied, edit.old.data()).append(edit.text);
      copied = edit.old.data() + edit.old.size();
    }
    return text.append(copied, source_.data() + source_.size());
  }

 private:
  struct Edit {
    std::string_view old;
    std::string text;
  };

  struct Item {
    // The brace or separator in front of it. Text is added there, ahead of the edits inside the item.
    std::string_view lead;
    std::string_view first;
    bool keyed = false;
    bool key_may_be_number = false;
    // LuaJIT takes `x and nil or 2` for a constant.
    bool has_or = false;
    bool expands = false;
  };

  std::string_view source_;
  Lexer lexer_;
  std::string_view previous_;
  std::string_view token_;
  std::vector<Edit> edits_;
  size_t arg_mentions_ = 0;
  // Of the innermost function.
  bool uses_varargs_ = false;

  std::string_view Advance() {
    previous_ = token_;
    token_ = lexer_.Next();
    return previous_;
  }

  void Replace(std::string_view token, std::string text) { edits_.push_back({token, std::move(text)}); }
  void InsertAfter(std::string_view token, std::string text) { Replace(token.substr(token.size()), std::move(text)); }

  void SkipPast(std::string_view closer) {
    while (!token_.empty() && token_ != closer) Element();
    Advance();
  }

  // One token, or everything up to the token that closes it.
  void Element() {
    if (token_ == "{") return Constructor();
    const std::string_view token = Advance();
    if (token == "(") SkipPast(")");
    else if (token == "[") SkipPast("]");
    else if (token == "do" || token == "if") SkipPast("end");
    else if (token == "function") Function();
    else if (token == "...") uses_varargs_ = true;
    else if (token == "arg") arg_mentions_++;
  }

  // A variadic function has a local `arg`, which is nil if the function uses `...`.
  void Function() {
    while (!token_.empty() && token_ != ")") Advance();
    const bool variadic = previous_ == "...";
    const std::string_view head_end = Advance();
    const bool outer_uses_varargs = uses_varargs_;
    const size_t mentions = arg_mentions_;
    uses_varargs_ = false;
    SkipPast("end");
    if (variadic && arg_mentions_ > mentions) {
      InsertAfter(head_end, uses_varargs_ ? "local arg;" : "local arg=('').__arg(...);");
    }
    uses_varargs_ = outer_uses_varargs;
  }

  Item ReadItem() {
    Item item{previous_, token_};
    item.key_may_be_number = token_ == "[" && !IsString(Lexer(lexer_).Next());
    bool has_operator = false;
    while (!token_.empty() && token_ != "," && token_ != ";" && token_ != "}") {
      const char before = previous_.back();
      if (token_ == "=" && before != '<' && before != '>' && before != '~') item.keyed = true;
      has_operator = has_operator || IsOperator(token_);
      item.has_or = item.has_or || token_ == "or";
      const bool is_call = token_.data() != item.first.data() && (token_ == "(" || token_ == "{" || IsString(token_));
      item.expands = !has_operator && (is_call || token_ == "...");
      Element();
    }
    if (token_ != "}") Advance();
    return item;
  }

  void Constructor() {
    const std::string_view before = previous_;
    Advance();
    std::vector<Item> items;
    while (!token_.empty() && token_ != "}") {
      const Item item = ReadItem();
      if (items.size() <= kItemsMax) items.push_back(item);
    }
    const std::string_view last = previous_;
    const std::string_view closer = Advance();
    if (items.empty() || items.size() > kItemsMax) return;
    const int count = static_cast<int>(std::count_if(items.begin(), items.end(), [](auto& i) { return !i.keyed; }));
    const bool expands = items.back().expands;
    if (!expands && count < 2) return;
    if (last == "," || last == ";") Replace(last, " ");
    if (!expands) return SizeExactly(items, count, closer);
    // The constructor may be a call's argument, whose parenthesis must stay on the line of the function.
    InsertAfter(before, "(('').__list(");
    PassAsArguments(items, count);
    Replace(closer, "))");
  }

  void SizeExactly(const std::vector<Item>& items, int count, std::string_view closer) {
    int size = ArraySize(count);
    for (const Item& item : items) {
      // Padding could overwrite this key.
      if (item.key_may_be_number) size = count;
      const bool may_be_constant = item.has_or || MayBeginConstant(item.first);
      if (!item.keyed && may_be_constant) Replace(item.lead, std::string(item.lead) + kNotConstant);
    }
    std::string padding;
    for (int i = count; i < size; i++) padding.append(",").append(kNotConstant).append("nil");
    if (size > count) Replace(closer, padding + "}");
  }

  void PassAsArguments(const std::vector<Item>& items, int count) {
    if (count > kArgumentsMax || static_cast<size_t>(count) < items.size()) {
      // This item becomes the last of a table, and must still give one value.
      const Item& before_last = items[items.size() - 2];
      if (before_last.expands) Replace(before_last.lead, std::string(before_last.lead) + "(");
      return Replace(items.back().lead, (before_last.expands ? ")}," : "},") + std::to_string(count - 1) + ",");
    }
    for (const Item& item : items) Replace(item.lead, item.lead == "{" ? "nil,0," : ",");
  }
};

// Moves the values above the table at `index` into it, behind its first `offset` items.
void MoveItems(lua_State* L, int index, int offset) {
  for (int i = lua_gettop(L) - index; i > 0; i--) lua_rawseti(L, index, offset + i);
}

// __list(fields or nil, number of positional items among them, ...)
int List(lua_State* L) {
  const int fixed = luaL_checkint(L, 2);
  luaL_argcheck(L, fixed >= 0 && fixed <= kItemsMax, 2, "out of range");
  const int size = std::max(ArraySize(fixed), fixed + lua_gettop(L) - 2);
  // A hash part that had to grow would have the array part resized.
  int keys = 0;
  if (lua_istable(L, 1)) {
    for (lua_pushnil(L); lua_next(L, 1) != 0; lua_pop(L, 1)) keys++;
  }
  lua_createtable(L, size, keys);
  lua_replace(L, 2);
  if (keys > 0) {
    for (lua_pushnil(L); lua_next(L, 1) != 0; lua_rawset(L, 2)) {
      lua_pushvalue(L, -2);
      lua_insert(L, -2);
    }
  }
  MoveItems(L, 2, fixed);
  return 1;
}

int Arg(lua_State* L) {
  const int count = lua_gettop(L);
  lua_createtable(L, count, 1);
  lua_insert(L, 1);
  MoveItems(L, 1, 0);
  lua_pushinteger(L, count);
  lua_setfield(L, 1, "n");
  return 1;
}

}  // namespace

std::string RewriteConstructors(std::string_view source) {
  return source.size() > kSourceBytesMax ? std::string() : Rewriter(source).Run();
}

void AddConstructorFunctions(lua_State* L) {
  constexpr luaL_Reg functions[] = {{"__list", List}, {"__arg", Arg}, {nullptr, nullptr}};
  lua_createtable(L, 0, 1);
  lua_createtable(L, 0, 2);
  luaL_register(L, nullptr, functions);
  lua_setfield(L, -2, "__index");
  lua_setmetatable(L, -2);
}

}  // namespace millrace
