// Compares one member of a JSON text (RFC 8259) with a value, in one pass that neither recurses nor allocates.
#pragma once

#include "storage/entry_filter.h"

namespace millrace {

// One bit for each array or object that a text of this size can open.
constexpr size_t JsonStackBytes(size_t text_bytes) { return text_bytes / 8 + 1; }

// Whether `text` is JSON, and `pointer` names a string there that decodes to `wanted`, or a number, true, false or null
// that is written as `wanted`. Of members with one name, the last counts. An escape decodes to UTF-8, a lone surrogate
// as if it were a character, and bytes outside ASCII stand for themselves.
// `pointer` has the decoded reference tokens of RFC 6901, and `stack` has JsonStackBytes().
bool JsonMatches(std::string_view text, const FilterTexts& pointer, std::string_view wanted, uint8_t* stack);

}  // namespace millrace
