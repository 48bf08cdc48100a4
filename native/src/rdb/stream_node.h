// Validates a stream node of Redis (src/rdb/stream-node-rdb.ts) and converts its entries to the RESP of a stream page.
#pragma once

#include <cstddef>
#include <cstdint>

namespace millrace {

// The index has one record for the node, then one for each live entry. An ID is four words, most significant first.
//   node:  ID of the last entry, live or not (on input: the node's key); end of the master fields; live; deleted
//   entry: ID; end of the entry; start of its fields; number of fields
constexpr size_t kNodeRecordWords = 7;

enum class NodeResult { kOk = 0, kOutputFull = 1, kIndexFull = 2, kMalformed = 3 };

// The output is the master fields as bulk strings, followed by the live entries. `records` is at least 1.
NodeResult UnpackStreamNode(const uint8_t* listpack, size_t length, uint8_t* out, size_t out_length, uint32_t* index,
                            size_t records);

}  // namespace millrace
