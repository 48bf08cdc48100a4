#include "lua/lua_source.h"

#include <algorithm>
#include <cstring>
#include <new>
#include <string>

namespace millrace {
namespace {

constexpr int kBlocksMax = 250;

// A return statement that has not ended.
struct Return {
  bool open = false;
  bool comma = false;
  // How far the expression began as one that gives one value: 1 `redis`, 2 `redis .`, 3 `redis . call`, 4 with the
  // bracket open, 5 closed.
  int known = 0;
  // Tokens seen, and whether the first call's bracket closed with the last of them.
  int tokens = 0;
  bool closed = false;
  bool last_closes = false;
  int brackets = 0;
  // Where the blank behind the word lies in the output.
  size_t blank = 0;
};

struct Block {
  bool function = false;
  int brackets = 0;
  Return statement = {};
};

bool IsDigit(char c) { return c >= '0' && c <= '9'; }
bool IsBlank(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }

bool IsOneOf(std::string_view name, std::initializer_list<std::string_view> words) {
  return std::ranges::find(words, name) != words.end();
}

class Adapter {
 public:
  Adapter(std::string_view source, char* out) : source_(source), out_(out) {}

  bool changed() const { return changed_; }

  size_t Run() {
    while (at_ < source_.size()) Step();
    if (depth_ >= 0) Close(used_);
    return used_;
  }

 private:
  std::string_view source_;
  char* out_;
  size_t at_ = 0;
  size_t used_ = 0;
  // Where the last token ended in the output.
  size_t token_end_ = 0;
  bool changed_ = false;
  Block blocks_[kBlocksMax];
  // Index of the innermost block; -1 once the nesting was too deep or made no sense: returns are left alone then.
  int depth_ = 0;

  std::string_view Rest() const { return source_.substr(at_); }
  void Copy(size_t count) {
    memcpy(out_ + used_, source_.data() + at_, count);
    used_ += count;
    at_ += count;
  }

  void Step() {
    const char c = source_[at_];
    if (IsBlank(c)) return Copy(1);
    if (Rest().starts_with("--")) return Comment();
    if (IsDigit(c)) return Number();
    if (IsNameByte(c)) return Name();
    if (c == '"' || c == '\'') {
      String(c);
      return Token();
    }
    if (const size_t length = LongStringLength(Rest()); length > 0) {
      Copy(length);
      return Token();
    }
    if (c == ';' && depth_ >= 0 && blocks_[depth_].statement.open && blocks_[depth_].brackets == 0) Close(used_);
    Copy(1);
    Token(c);
  }

  void Comment() {
    Copy(2);
    const size_t length = LongStringLength(Rest());
    Copy(length > 0 ? length : std::min(Rest().find('\n'), Rest().size()));
  }

  void Number() {
    while (at_ < source_.size() && (IsNameByte(source_[at_]) || source_[at_] == '.')) Copy(1);
    const char last = source_[at_ - 1];
    // LuaJIT's 64-bit and imaginary numbers would bring its foreign function library in. With a letter more they are
    // malformed, as they are in Lua 5.1.
    if (last == 'l' || last == 'L' || last == 'i' || last == 'I') {
      out_[used_++] = 'x';
      changed_ = true;
    }
    Token();
  }

  void String(char quote) {
    Copy(1);
    while (at_ < source_.size() && source_[at_] != '\n') {
      const char c = source_[at_];
      if (c == '\\' && at_ + 1 < source_.size()) {
        const char next = source_[at_ + 1];
        if (IsDigit(next) || strchr("abfnrtv\\\"'\n\r", next) != nullptr) {
          Copy(2);
          continue;
        }
        at_++;
        changed_ = true;
        Copy(1);
        continue;
      }
      Copy(1);
      if (c == quote) return;
    }
  }

  void Name() {
    const std::string_view rest = Rest();
    const std::string_view name(rest.begin(), std::ranges::find_if_not(rest, IsNameByte));
    const bool leaves = IsOneOf(name, {"end", "until", "elseif"});
    if (depth_ >= 0 && (leaves || name == "else")) Close(used_);
    Copy(name.size());
    if (depth_ < 0) return;
    if (leaves) return Leave();
    if (IsOneOf(name, {"do", "then", "repeat"})) return Enter(false);
    if (name == "return") return BeginReturn();
    if (name == "function") {
      Token();
      return Enter(true);
    }
    if (name == "else") token_end_ = used_;
    else Token(0, name);
  }

  void Enter(bool function) {
    token_end_ = used_;
    if (++depth_ >= kBlocksMax) {
      depth_ = -1;
      return;
    }
    blocks_[depth_] = {.function = function};
  }

  void Leave() {
    // Zero becomes -1: more ends than beginnings, which the compiler will say better.
    depth_--;
    if (depth_ >= 0) Token();
  }

  void BeginReturn() {
    token_end_ = used_;
    Return& statement = blocks_[depth_].statement;
    statement = Return();
    // A blank behind the word becomes the bracket; where there is none, nothing is adapted.
    if (at_ < source_.size() && (source_[at_] == ' ' || source_[at_] == '\t')) {
      statement.open = true;
      statement.blank = used_;
    }
  }

  // A token of the innermost block was copied: `c` for punctuation, a name, or neither.
  void Token(char c = 0, std::string_view name = {}) {
    token_end_ = used_;
    if (depth_ < 0) return;
    Block& block = blocks_[depth_];
    Return& statement = block.statement;
    if (!statement.open) return;
    statement.tokens++;
    statement.last_closes = false;
    const bool opens = c == '(' || c == '[' || c == '{';
    if (opens) {
      if (statement.brackets == 0 && c == '(' && statement.known >= 3) statement.known = 4;
      statement.brackets++;
      return;
    }
    if (c == ')' || c == ']' || c == '}') {
      statement.brackets--;
      if (statement.brackets == 0 && c != ']') {
        statement.last_closes = true;
        statement.closed = statement.known == 4;
        if (statement.closed) statement.known = 5;
      }
      return;
    }
    if (statement.brackets > 0) return;
    if (c == ',') statement.comma = true;
    if (c == 0 && name.empty()) statement.last_closes = statement.tokens > 1;
    Recognise(statement, c, name);
  }

  static void Recognise(Return& statement, char c, std::string_view name) {
    if (statement.known == 5) {
      statement.closed = false;
      return;
    }
    if (statement.tokens == 1) {
      const bool library = IsOneOf(name, {"redis", "cjson", "math", "bit", "string", "struct", "cmsgpack", "table"});
      if (library) statement.known = 1;
      else if (IsOneOf(name, {"error", "tonumber", "tostring", "type", "rawget", "setmetatable"})) statement.known = 3;
    } else if (statement.tokens == 2 && statement.known == 1 && c == '.') {
      statement.known = 2;
    } else if (statement.tokens == 3 && statement.known == 2 && !name.empty()) {
      // Those that may give another number of values than one.
      const bool several =
          IsOneOf(name, {"modf", "frexp", "find", "match", "gmatch", "gfind", "gsub", "byte", "unpack", "unpack_one",
                         "unpack_limit", "remove", "insert", "foreach", "foreachi", "sort", "log", "setresp"});
      statement.known = several ? 0 : 3;
    } else {
      statement.known = 0;
    }
  }

  bool InMainChunk() const {
    for (int i = 0; i <= depth_; i++) if (blocks_[i].function) return false;
    return true;
  }

  // The return statement of the innermost block ends; its closer is about to be copied at `at`.
  void Close(size_t at) {
    Return& statement = blocks_[depth_].statement;
    if (!statement.open) return;
    statement.open = false;
    if (statement.comma || statement.brackets != 0 || !statement.last_closes) return;
    // Of the main chunk's results only the first counts, so any call may be put into brackets there.
    if (!statement.closed && !InMainChunk()) return;
    memmove(out_ + token_end_ + 1, out_ + token_end_, at - token_end_);
    out_[token_end_] = ')';
    out_[statement.blank] = '(';
    used_++;
    changed_ = true;
  }
};

}  // namespace

bool IsNameByte(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || IsDigit(c) || c == '_' || (c & 0x80) != 0;
}

size_t LongStringLength(std::string_view text) {
  if (!text.starts_with('[')) return 0;
  const size_t second = text.find_first_not_of('=', 1);
  if (second == text.npos || text[second] != '[') return 0;
  std::string closer(second + 1, '=');
  closer.front() = closer.back() = ']';
  const size_t end = text.find(closer, second);
  return end == text.npos ? text.size() : end + closer.size();
}

std::string_view AdaptSource(lua_State* L, std::string_view source) {
  // Each `return` takes seven characters and can gain one; so can a number of two.
  char* out = static_cast<char*>(lua_newuserdata(L, source.size() + source.size() / 2 + 16 + sizeof(Adapter)));
  char* text = out + sizeof(Adapter);
  Adapter* adapter = new (out) Adapter(source, text);
  const size_t length = adapter->Run();
  if (adapter->changed()) return {text, length};
  lua_pop(L, 1);
  return source;
}

}  // namespace millrace
