// What a table must hold. A row's key follows from its number, and its value is a slice of one block of noise.
#pragma once

#include <cstdint>
#include <cstring>
#include <vector>

#include "internals.h"

class Random {
 public:
  explicit Random(uint64_t seed) : state_(seed) { Below(1); }

  uint32_t Below(uint32_t bound) {
    state_ = (state_ ^ state_ >> 29) * 6364136223846793005u + 1;
    return (state_ >> 32) % bound;
  }

  bool OneIn(uint32_t count) { return Below(count) == 0; }

  // A number from 1 to 2^bits, in which small magnitudes are as likely as large ones.
  uint32_t Skewed(uint32_t bits) { return 1 + Below(1u << Below(bits + 1)); }

 private:
  uint64_t state_;
};

constexpr uint32_t kValueBytesMax = 1 << 20;

struct Row {
  bool exists;
  uint32_t offset, bytes;

  MDB_val Value() const {
    static std::vector<uint32_t> noise = [] {
      std::vector<uint32_t> words(2 * kValueBytesMax / sizeof(uint32_t));
      Random random(0);
      for (uint32_t& word : words) word = random.Below(UINT32_MAX);
      return words;
    }();
    return {bytes, reinterpret_cast<char*>(noise.data()) + offset};
  }
};

struct Table {
  MDB_dbi dbi;
  // Long keys make a deep tree of few rows.
  uint32_t padding_max;
  std::vector<Row> rows;

  // Keys sort like their numbers. The result is valid until the next call.
  MDB_val Key(uint32_t number) const {
    static uint8_t bytes[1024];
    for (int i = 0; i < 4; i++) bytes[i] = number >> (24 - 8 * i);
    return {4 + number * 7919 % padding_max, bytes};
  }

  void Verify(MDB_txn* txn) const {
    const auto same = [](MDB_val a, MDB_val b) {
      return a.mv_size == b.mv_size && memcmp(a.mv_data, b.mv_data, a.mv_size) == 0;
    };
    MDB_cursor* cursor;
    MDB_val key, value;
    SUCCEED(mdb_cursor_open(txn, dbi, &cursor));
    for (uint32_t number = 0; number < rows.size(); number++) {
      if (!rows[number].exists) continue;
      SUCCEED(mdb_cursor_get(cursor, &key, &value, MDB_NEXT));
      REQUIRE(same(key, Key(number)) && same(value, rows[number].Value()), "row %u of table %u differs", number, dbi);
    }
    REQUIRE(mdb_cursor_get(cursor, &key, &value, MDB_NEXT) == MDB_NOTFOUND, "table %u has a further row", dbi);
    mdb_cursor_close(cursor);
  }
};

using Model = std::vector<Table>;
