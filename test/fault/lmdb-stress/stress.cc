// stress DIRECTORY SEED...: uses a new store at random for each seed, and aborts when the store differs from the
// model or its pages do not add up. Prints each round's seed, and then what has happened so far as JSON.

#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <thread>

#include "model.h"

namespace {

constexpr int kSteps = 150;
constexpr uint32_t kPageBytes = 4096;
constexpr const char* kTableNames[] = {"a", "b", "c"};

struct {
  long commits, aborts, full_maps, full_disks, readers, plain_copies, compacted_copies, reopenings;
} counts;

void LimitFileSize(rlim_t bytes) {
  rlimit limit;
  REQUIRE(getrlimit(RLIMIT_FSIZE, &limit) == 0, "getrlimit failed");
  limit.rlim_cur = bytes < limit.rlim_max ? bytes : limit.rlim_max;
  REQUIRE(setrlimit(RLIMIT_FSIZE, &limit) == 0, "setrlimit failed");
}

// The message of a failed write names its position and sizes, so large values make it longer than a round does.
void FailToWriteLargeValues() {
  MDB_env* env;
  SUCCEED(mdb_env_create(&env));
  SUCCEED(mdb_env_open(env, "large.mdb", MDB_NOSUBDIR | MDB_NOSYNC, 0600));
  for (const int expected : {MDB_SUCCESS, EFBIG}) {
    MDB_txn* txn;
    MDB_dbi dbi;
    SUCCEED(mdb_txn_begin(env, nullptr, 0, &txn));
    SUCCEED(mdb_dbi_open(txn, nullptr, 0, &dbi));
    for (char name = 0; name < 10; name++) {
      MDB_val key = {1, &name}, value = {1 << 20, nullptr};
      SUCCEED(mdb_put(txn, dbi, &key, &value, MDB_RESERVE));
    }
    LimitFileSize(expected == EFBIG ? 0 : RLIM_INFINITY);
    const int rc = mdb_txn_commit(txn);
    LimitFileSize(RLIM_INFINITY);
    REQUIRE(rc == expected, "a commit of large values: %s", mdb_strerror(rc));
  }
  REQUIRE(strstr(mdb_strerror(EFBIG), "buffer sizes") != nullptr, "the message does not describe the write");
  mdb_env_close(env);
}

class Round {
 public:
  explicit Round(uint64_t seed) : random_(seed) {
    for (Table& table : model_) table = {0, random_.Skewed(9), std::vector<Row>(1 << row_bits_)};
  }

  void Run() {
    unlink("data.mdb");
    Open();
    for (int step = 0; step < kSteps; step++) {
      if (random_.OneIn(10) && readers_.size() < 3) readers_.push_back({BeginReading(), model_});
      if (random_.OneIn(6) && !readers_.empty()) EndReader(random_.Below(readers_.size()));
      if (random_.OneIn(3 * calm_)) Reopen();
      // Behind a reader, many small commits make the free list a tree of several pages.
      if (random_.OneIn(100)) {
        for (int left = random_.Below(400); left > 0; left--) Transact(2);
      }
      MDB_txn* const late = random_.OneIn(20) ? BeginReading() : nullptr;
      if (late != nullptr) BackdateReader(late, random_.Skewed(4));
      Transact(row_bits_);
      mdb_txn_abort(late);
    }
    Close();
  }

 private:
  struct Reader {
    MDB_txn* txn;
    Model model;
  };

  void Open() {
    SUCCEED(mdb_env_create(&env_));
    SUCCEED(mdb_env_set_maxdbs(env_, model_.size()));
    SUCCEED(mdb_env_set_pagesize(env_, kPageBytes));
    SUCCEED(mdb_env_set_mapsize(env_, 1 << 18));
    // Lower limits on the loaded part of the free list stand in for a store of many gigabytes.
    if (random_.OneIn(4)) {
      const uint32_t entries = random_.Skewed(11);
      SUCCEED(mdb_env_set_freespace_options(env_, entries, entries * 3 / 2));
    }
    // The server's flags, with and without its tuning. Syncs are rare because they take long.
    SUCCEED(mdb_env_open(env_, ".", MDB_NOTLS | (random_.OneIn(20) ? 0 : MDB_NOSYNC | MDB_NORDAHEAD), 0600));
    MDB_txn* txn;
    SUCCEED(mdb_txn_begin(env_, nullptr, 0, &txn));
    for (size_t i = 0; i < model_.size(); i++) SUCCEED(mdb_dbi_open(txn, kTableNames[i], MDB_CREATE, &model_[i].dbi));
    SUCCEED(Commit(txn));
    Verify(BeginReading(), model_);
  }

  void Close() {
    while (!readers_.empty()) EndReader(0);
    Verify(BeginReading(), model_);
    if (random_.OneIn(10)) FailToRenew();
    mdb_env_close(env_);
  }

  // The binding renews its reader without fetching the message of a failure, so the messages pile up.
  void FailToRenew() {
    MDB_txn* const txn = BeginReading();
    mdb_txn_reset(txn);
    Disable(env_);
    for (int i = 0; i < 20; i++) REQUIRE(mdb_txn_renew(txn) == MDB_PANIC, "a disabled store can be read");
    std::thread([] {
      REQUIRE(strstr(mdb_strerror(MDB_MAP_FULL), "MDB_PANIC") == nullptr, "a message has another thread's detail");
    }).join();
    REQUIRE(strstr(mdb_strerror(MDB_PANIC), "MDB_PANIC") != nullptr, "the message does not name the error");
    mdb_txn_abort(txn);
  }

  // Goes on with the same file or with a copy of it.
  void Reopen() {
    const bool copies = !random_.OneIn(3), compacts = !random_.OneIn(3);
    if (copies) SUCCEED(mdb_env_copy2(env_, "copy", compacts ? MDB_CP_COMPACT : 0));
    Close();
    if (copies) REQUIRE(rename("copy/data.mdb", "data.mdb") == 0, "the copy cannot be moved");
    Open();
    (!copies ? counts.reopenings : compacts ? counts.compacted_copies : counts.plain_copies)++;
  }

  MDB_txn* BeginReading() {
    MDB_txn* txn;
    SUCCEED(mdb_txn_begin(env_, nullptr, MDB_RDONLY, &txn));
    return txn;
  }

  // Ends the transaction. With an empty model, only the pages are checked.
  static void Verify(MDB_txn* txn, const Model& model) {
    AccountForPages(txn);
    for (const Table& table : model) table.Verify(txn);
    mdb_txn_abort(txn);
  }

  void EndReader(size_t index) {
    Verify(readers_[index].txn, readers_[index].model);
    readers_.erase(readers_.begin() + index);
    counts.readers++;
  }

  static int Commit(MDB_txn* txn) {
    const int rc = mdb_txn_commit(txn);
    return rc == MDB_EMPTY_TXN ? MDB_SUCCESS : rc;
  }

  // Makes a few changes of up to 2^bits rows each.
  void Transact(uint32_t bits) {
    Model changed = model_;
    MDB_txn* txn;
    SUCCEED(mdb_txn_begin(env_, nullptr, 0, &txn));
    if (random_.OneIn(10)) LimitDirtyPages(txn, 64 + random_.Below(200));
    const bool aborts = random_.OneIn(calm_), fills_disk = random_.OneIn(calm_);
    refuses_maps = random_.OneIn(4);
    if (fills_disk) {
      MDB_envinfo info;
      SUCCEED(mdb_env_info(env_, &info));
      LimitFileSize((info.me_last_pgno + random_.Skewed(6)) * kPageBytes);
    }
    int rc = MDB_SUCCESS;
    for (int left = random_.Skewed(3); left > 0 && rc == MDB_SUCCESS; left--) {
      rc = Change(txn, changed[random_.Below(changed.size())], bits);
    }
    if (rc == MDB_SUCCESS && !aborts) {
      rc = Commit(txn);
      if (rc == MDB_SUCCESS) model_.swap(changed);
    } else {
      mdb_txn_abort(txn);
    }
    const bool map_is_full = refuses_maps && rc == MDB_MAP_FULL;
    const bool disk_is_full = fills_disk && (rc == EFBIG || rc == EIO);
    refuses_maps = false;
    if (fills_disk) LimitFileSize(RLIM_INFINITY);
    REQUIRE(rc == MDB_SUCCESS || map_is_full || disk_is_full, "a transaction failed: %s", mdb_strerror(rc));
    (map_is_full ? counts.full_maps : disk_is_full ? counts.full_disks : aborts ? counts.aborts : counts.commits)++;
    Verify(BeginReading(), rc == MDB_SUCCESS ? Model() : model_);
  }

  int Change(MDB_txn* txn, Table& table, uint32_t bits) {
    const uint32_t size = table.rows.size();
    if (bits == row_bits_ && random_.OneIn(100)) {
      table.rows.assign(size, Row{});
      return mdb_drop(txn, table.dbi, 0);
    }
    const uint32_t count = random_.OneIn(15) ? 1 << bits : random_.Skewed(bits);
    // A stride scatters the free pages, and a second pass frees pages that this transaction has taken.
    const uint32_t first = random_.Below(size), stride = random_.Skewed(3);
    do {
      const bool deletes = random_.OneIn(2);
      for (uint32_t i = 0; i < count; i++) {
        const uint32_t number = (first + i * stride) % size;
        const int rc = deletes ? Delete(txn, table, number) : Put(txn, table, number);
        if (rc != MDB_SUCCESS) return rc;
      }
    } while (random_.OneIn(4));
    return MDB_SUCCESS;
  }

  int Put(MDB_txn* txn, Table& table, uint32_t number) {
    const uint32_t bytes = random_.Below(random_.OneIn(2000) ? kValueBytesMax : value_bytes_);
    table.rows[number] = {true, random_.Below(kValueBytesMax), bytes};
    MDB_val key = table.Key(number), value = table.rows[number].Value();
    return mdb_put(txn, table.dbi, &key, &value, 0);
  }

  static int Delete(MDB_txn* txn, Table& table, uint32_t number) {
    MDB_val key = table.Key(number);
    const int rc = mdb_del(txn, table.dbi, &key, nullptr);
    if (rc != MDB_SUCCESS && rc != MDB_NOTFOUND) return rc;
    REQUIRE(table.rows[number].exists == (rc == MDB_SUCCESS), "deleting row %u: %s", number, mdb_strerror(rc));
    table.rows[number].exists = false;
    return MDB_SUCCESS;
  }

  Random random_;
  const uint32_t row_bits_ = 6 + random_.Below(7);
  const uint32_t value_bytes_ = 512 << random_.Below(6);
  // Aborts and reopenings unload the free list, so some rounds have few of them.
  const uint32_t calm_ = 4 << random_.Below(5);
  Model model_ = Model(std::size(kTableNames));
  std::vector<Reader> readers_;
  MDB_env* env_ = nullptr;
};

}  // namespace

int main(int argc, char** argv) {
  REQUIRE(argc > 2, "usage: stress DIRECTORY SEED...");
  REQUIRE(chdir(argv[1]) == 0 && mkdir("copy", 0700) == 0, "%s is not an empty directory", argv[1]);
  signal(SIGXFSZ, SIG_IGN);
  setlinebuf(stdout);
  FailToWriteLargeValues();
  for (int i = 2; i < argc; i++) {
    const uint32_t seed = atol(argv[i]);
    printf("SEED=%u\n", seed);
    Round(seed).Run();
    printf(R"({"commits":%ld,"aborts":%ld,"fullMaps":%ld,"fullDisks":%ld,)", counts.commits, counts.aborts,
           counts.full_maps, counts.full_disks);
    printf(R"("readers":%ld,"plainCopies":%ld,"compactedCopies":%ld,"reopenings":%ld})", counts.readers,
           counts.plain_copies, counts.compacted_copies, counts.reopenings);
    putchar('\n');
  }
}
