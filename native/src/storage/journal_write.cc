#include "storage/journal_write.h"

#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include <cerrno>

#include "storage/journal_record.h"

namespace millrace {
namespace {

void PutU32(uint8_t* bytes, uint32_t value) {
  for (int i = 0; i < 4; i++) bytes[i] = static_cast<uint8_t>(value >> (8 * i));
}

bool SealRecords(uint8_t* bytes, size_t length) {
  size_t at = 0;
  while (at < length) {
    const size_t record = RecordBytes(bytes + at, length - at);
    if (record == 0) return false;
    PutU32(bytes + at + kCrcAt, RecordCrc(bytes + at, record));
    at += record;
  }
  return true;
}

}  // namespace

int64_t WriteRecords(int fd, uint8_t* bytes, size_t length, int64_t offset) {
  if (!SealRecords(bytes, length)) return -EINVAL;
  size_t done = 0;
  while (done < length) {
    const ssize_t wrote = pwrite(fd, bytes + done, length - done, offset + static_cast<int64_t>(done));
    if (wrote > 0) {
      done += static_cast<size_t>(wrote);
    } else if (wrote == 0) {
      return -EIO;
    } else if (errno != EINTR) {
      return -errno;
    }
  }
  return static_cast<int64_t>(length);
}

void BeginWriteBack(int fd) {
  const auto write_back = [](void* argument) -> void* {
    const int own = static_cast<int>(reinterpret_cast<intptr_t>(argument));
    sync_file_range(own, 0, 0, SYNC_FILE_RANGE_WRITE);
    close(own);
    return nullptr;
  };
  pthread_t thread;
  if (pthread_create(&thread, nullptr, write_back, reinterpret_cast<void*>(intptr_t{fd})) == 0) {
    pthread_detach(thread);
    return;
  }
  close(fd);
}

int64_t ReserveRoom(int fd, int64_t offset, int64_t length) {
  // Not posix_fallocate: where the file system lacks support, it writes to every block.
  while (fallocate(fd, 0, offset, length) != 0) {
    if (errno != EINTR) return -errno;
  }
  return 0;
}

}  // namespace millrace
