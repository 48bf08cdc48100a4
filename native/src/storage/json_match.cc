#include "storage/json_match.h"

#include <algorithm>
#include <bit>
#include <charconv>

namespace millrace {
namespace {

constexpr std::string_view kEscapes = "\"\\/bfnrt", kEscaped = "\"\\/\b\f\n\r\t";
constexpr size_t kUnitEscapeBytes = 6;
constexpr int64_t kNoIndex = -1;

// The UTF-16 unit of the \uXXXX that `text` begins with, or -1.
int32_t UnitAt(std::string_view text) {
  if (text.size() < kUnitEscapeBytes || !text.starts_with("\\u")) return -1;
  uint16_t unit = 0;
  const char* const end = text.data() + kUnitEscapeBytes;
  return std::from_chars(text.data() + 2, end, unit, 16).ptr == end ? unit : -1;
}

// Takes a valid escape off the front of `text`, and returns its code point.
uint32_t TakeEscape(std::string_view& text) {
  const int32_t unit = UnitAt(text);
  if (unit < 0) {
    const char escaped = kEscaped[kEscapes.find(text[1])];
    text.remove_prefix(2);
    return static_cast<uint32_t>(escaped);
  }
  text.remove_prefix(kUnitEscapeBytes);
  const int32_t low = (unit & 0xfc00) == 0xd800 ? UnitAt(text) : -1;
  if ((low & 0xfc00) != 0xdc00) return static_cast<uint32_t>(unit);
  text.remove_prefix(kUnitEscapeBytes);
  return static_cast<uint32_t>(0x10000 + ((unit & 0x3ff) << 10) + (low & 0x3ff));
}

std::string_view Utf8Of(uint32_t point, char (&bytes)[4]) {
  constexpr uint8_t kLeads[] = {0, 0xc0, 0xe0, 0xf0};
  const size_t last = (point >= 0x80) + (point >= 0x800) + (point >= 0x10000);
  for (size_t i = last; i > 0; i--, point >>= 6) bytes[i] = static_cast<char>(0x80 | (point & 0x3f));
  bytes[0] = static_cast<char>(kLeads[last] | point);
  return {bytes, last + 1};
}

// `written` is what stands between the quotes of a valid string.
bool DecodesTo(std::string_view written, std::string_view wanted) {
  while (!written.empty()) {
    char bytes[4];
    const std::string_view plain = written.substr(0, written.find('\\'));
    const std::string_view part = plain.empty() ? Utf8Of(TakeEscape(written), bytes) : plain;
    if (!wanted.starts_with(part)) return false;
    written.remove_prefix(plain.size());
    wanted.remove_prefix(part.size());
  }
  return wanted.empty();
}

int64_t IndexOf(std::string_view token) {
  // No text has room for an element whose index is longer.
  if (token.empty() || token.size() > 10 || (token[0] == '0' && token.size() > 1)) return kNoIndex;
  uint64_t index = 0;
  const char* const end = token.data() + token.size();
  return std::from_chars(token.data(), end, index).ptr == end ? static_cast<int64_t>(index) : kNoIndex;
}

// The tokens of a text. What takes one is false if the text goes on with something else.
class Lexer {
 public:
  explicit Lexer(std::string_view text) : at_(text.data()), end_(text.data() + text.size()) {}

  bool IsAtEnd() {
    SkipSpace();
    return at_ == end_;
  }
  bool IsAt(char byte) { return !IsAtEnd() && *at_ == byte; }
  bool Punctuation(char byte) { return !IsAtEnd() && Byte(byte); }

  bool String(std::string_view* written) {
    if (!Punctuation('"')) return false;
    const char* const first = at_;
    for (SkipPlain(); !Byte('"'); SkipPlain()) {
      if (end_ - at_ < 2 || *at_ != '\\') return false;
      if (kEscapes.find(at_[1]) != kEscapes.npos) at_ += 2;
      else if (UnitAt({at_, end_}) >= 0) at_ += kUnitEscapeBytes;
      else return false;
    }
    *written = {first, at_ - 1};
    return true;
  }

  // A number, true, false or null.
  bool Literal(std::string_view* written) {
    SkipSpace();
    const char* const first = at_;
    const char lead = at_ < end_ ? *at_ : 0;
    if (!(lead < 'a' ? Number() : Word("true") || Word("false") || Word("null"))) return false;
    *written = {first, at_};
    return true;
  }

 private:
  bool Byte(char byte) {
    if (at_ == end_ || *at_ != byte) return false;
    at_++;
    return true;
  }

  bool Word(std::string_view word) {
    if (!std::string_view(at_, end_).starts_with(word)) return false;
    at_ += word.size();
    return true;
  }

  bool Digits() {
    const char* const first = at_;
    at_ = std::find_if(at_, end_, [](char byte) { return byte < '0' || byte > '9'; });
    return at_ > first;
  }

  bool Number() {
    Byte('-');
    if ((!Byte('0') && !Digits()) || (Byte('.') && !Digits())) return false;
    if (!Byte('e') && !Byte('E')) return true;
    if (!Byte('+')) Byte('-');
    return Digits();
  }

  void SkipSpace() {
    while (at_ < end_ && *at_ <= ' ' && (*at_ == ' ' || *at_ == '\n' || *at_ == '\r' || *at_ == '\t')) at_++;
  }

  // Up to a quote, a backslash or a control character, eight bytes at a time.
  void SkipPlain() {
    static_assert(std::endian::native == std::endian::little);
    constexpr uint64_t kOnes = 0x0101010101010101;
    for (uint64_t word = 0; end_ - at_ >= 8; at_ += 8) {
      std::memcpy(&word, at_, 8);
      const uint64_t borrows = ((word ^ kOnes * '"') - kOnes) | ((word ^ kOnes * '\\') - kOnes) | (word - kOnes * ' ');
      const uint64_t found = borrows & ~word & kOnes * 0x80;
      if (found == 0) continue;
      at_ += std::countr_zero(found) / 8;
      return;
    }
    while (at_ < end_ && *at_ != '"' && *at_ != '\\' && static_cast<uint8_t>(*at_) >= ' ') at_++;
  }

  const char* at_;
  const char* const end_;
};

class Walk {
 public:
  Walk(std::string_view text, const FilterTexts& pointer, std::string_view wanted, uint8_t* stack)
      : lexer_(text), pointer_(pointer), wanted_(wanted), stack_(stack) {}

  bool Matches() {
    for (;;) {
      // A later member of the same name replaces all that the earlier one had.
      if (is_on_path_) is_match_ = false;
      const bool is_open = Open();
      if (!is_open && !Scalar()) return false;
      const bool has_closed = CloseAll();
      if (depth_ == 0) return is_match_ && lexer_.IsAtEnd();
      if ((!is_open || has_closed) && !lexer_.Punctuation(',')) return false;
      if (!BeginItem()) return false;
    }
  }

 private:
  bool IsInObject() const { return (stack_[(depth_ - 1) / 8] >> (depth_ - 1) % 8 & 1) != 0; }

  bool Open() {
    const bool is_object = lexer_.Punctuation('{');
    if (!is_object && !lexer_.Punctuation('[')) return false;
    const unsigned bit = 1u << depth_ % 8;
    stack_[depth_ / 8] = static_cast<uint8_t>((stack_[depth_ / 8] & (bit - 1)) | (is_object ? bit : 0));
    if (is_on_path_ && depth_ < pointer_.size()) elements_before_ = IndexOf(pointer_[path_depth_++]);
    depth_++;
    return true;
  }

  bool Scalar() {
    const bool is_string = lexer_.IsAt('"');
    std::string_view written;
    if (!(is_string ? lexer_.String(&written) : lexer_.Literal(&written))) return false;
    if (is_on_path_ && depth_ == pointer_.size()) is_match_ = DecodesTo(written, wanted_);
    return true;
  }

  bool CloseAll() {
    const size_t before = depth_;
    for (; depth_ > 0 && lexer_.Punctuation(IsInObject() ? '}' : ']'); depth_--) {
      if (depth_ != path_depth_) continue;
      path_depth_--;
      elements_before_ = kNoIndex;
    }
    return depth_ < before;
  }

  // Passes what precedes the value of a member or an element.
  bool BeginItem() {
    is_on_path_ = depth_ == path_depth_;
    if (!IsInObject()) {
      is_on_path_ = is_on_path_ && elements_before_-- == 0;
      return true;
    }
    std::string_view name;
    if (!lexer_.String(&name)) return false;
    is_on_path_ = is_on_path_ && DecodesTo(name, pointer_[depth_ - 1]);
    return lexer_.Punctuation(':');
  }

  Lexer lexer_;
  const FilterTexts& pointer_;
  const std::string_view wanted_;
  // For each open array or object, whether it is an object.
  uint8_t* const stack_;
  size_t depth_ = 0;
  // The pointer leads into so many of them.
  size_t path_depth_ = 0;
  // In the innermost of those, how many elements precede the one that the pointer names; negative after it.
  int64_t elements_before_ = kNoIndex;
  // The first `depth_` tokens name the next value.
  bool is_on_path_ = true;
  bool is_match_ = false;
};

}  // namespace

bool JsonMatches(std::string_view text, const FilterTexts& pointer, std::string_view wanted, uint8_t* stack) {
  return Walk(text, pointer, wanted, stack).Matches();
}

}  // namespace millrace
