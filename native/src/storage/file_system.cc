// The system calls on files that Node lacks. Unless it says otherwise, a function returns 0 or -errno.

#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/btrfs_tree.h>
#include <linux/fs.h>
#include <pthread.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <fstream>

#include "binding.h"

namespace millrace {
namespace {

// An exclusive lock, held by the descriptor: the kernel lets go of it when the process ends, however it ends.
// -EWOULDBLOCK when another descriptor (of this process or another) holds it.
int64_t LockFile(int fd) { return OrErrno(TEMP_FAILURE_RETRY(flock(fd, LOCK_EX | LOCK_NB))); }

// Takes the lock by which LMDB knows that nobody else uses lock.mdb, until `fd` is closed.
int64_t LockReaderTable(int fd) {
  struct flock first_byte = {};
  first_byte.l_type = F_WRLCK;
  first_byte.l_len = 1;
  return OrErrno(fcntl(fd, F_OFD_SETLK, &first_byte));
}

// Maps `bytes` of a file as LMDB does, and unmaps them.
int ProbeFileMap(int fd, size_t bytes) {
  if (bytes == 0) return -EINVAL;
  void* const map = mmap(nullptr, bytes, PROT_READ, MAP_SHARED, fd, 0);
  if (map == MAP_FAILED) return -errno;
  munmap(map, bytes);
  return 0;
}

// A mapping as a Buffer, or undefined unless all of it could be read into memory. It is read-only, because a writable
// one counts against RLIMIT_DATA.
napi_value MapFile(napi_env env, int fd, size_t length) {
  napi_value result = nullptr;
#ifdef MADV_POPULATE_READ
  void* data = mmap(nullptr, length, PROT_READ, MAP_PRIVATE, fd, 0);
  if (data == MAP_FAILED) return nullptr;
  const auto unmap = [](napi_env, void* at, void* size) { munmap(at, reinterpret_cast<size_t>(size)); };
  if (madvise(data, length, MADV_POPULATE_READ) != 0) munmap(data, length);
  else napi_create_external_buffer(env, length, data, unmap, reinterpret_cast<void*>(length), &result);
#endif
  return result;
}

// Preallocates [offset, offset + length), which reads as zeros, and extends the file to cover it.
int64_t ReserveRoom(int fd, int64_t offset, int64_t length) {
  // Not posix_fallocate: where the file system lacks support, it writes to every block.
  return OrErrno(TEMP_FAILURE_RETRY(fallocate(fd, 0, offset, length)));
}

// Frees the blocks of a range, which then reads as zeros. The file keeps its length.
int64_t PunchHole(int fd, size_t offset, size_t bytes) {
  return OrErrno(TEMP_FAILURE_RETRY(fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, bytes)));
}

// The first offset at or after `offset` that is not in a hole, or -errno: -ENXIO if there is none.
int64_t SeekData(int fd, size_t offset) { return OrErrno(lseek(fd, offset, SEEK_DATA)); }

// Starts writing the file's dirty pages to the device, on a new thread.
void BeginWriteBack(int fd) {
  const auto write_back = [](void* argument) -> void* {
    const int own = static_cast<int>(reinterpret_cast<intptr_t>(argument));
    sync_file_range(own, 0, 0, SYNC_FILE_RANGE_WRITE);
    close(own);
    return nullptr;
  };
  // Node closes the descriptors that a worker opened when it ends.
  const intptr_t duplicate = fcntl(fd, F_DUPFD_CLOEXEC, 0);
  if (duplicate < 0) return;
  pthread_t thread;
  if (pthread_create(&thread, nullptr, write_back, reinterpret_cast<void*>(duplicate)) == 0) pthread_detach(thread);
  else close(duplicate);
}

// Asks Btrfs to overwrite an empty file in place, or the files that a directory gets later. Returns 1 if the attribute
// is set afterwards, 0 if not, as for a file that has contents, or -errno.
int DisableCopyOnWrite(int fd) {
  int flags = 0;
  if (ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0) return -errno;
  if ((flags & FS_NOCOW_FL) != 0) return 1;
  // Btrfs refuses the attribute while one about compression is set.
  const int plain = flags & ~(FS_COMPR_FL | FS_NOCOMP_FL), wanted = plain | FS_NOCOW_FL;
  if (plain != flags && ioctl(fd, FS_IOC_SETFLAGS, &plain) != 0) return -errno;
  if (ioctl(fd, FS_IOC_SETFLAGS, &wanted) != 0 || ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0) return -errno;
  return (flags & FS_NOCOW_FL) != 0;
}

// Clears that attribute of a directory.
int EnableCopyOnWrite(int fd) {
  int flags = 0;
  if (ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0) return -errno;
  flags &= ~FS_NOCOW_FL;
  return ioctl(fd, FS_IOC_SETFLAGS, &flags) == 0 ? 0 : -errno;
}

// Returns 1 if the attribute is clear, 0 if it is set, or -errno.
int IsCopyOnWrite(int fd) {
  int flags = 0;
  if (ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0) return -errno;
  return (flags & FS_NOCOW_FL) == 0;
}

// Returns 1 if any data of the Btrfs that holds the file has a profile other than single and RAID 0, 0 if none has, or
// -errno. It needs no privileges.
int HasRedundantData(int fd) {
  // The reply has a slot for each pair of block type and profile in use, of which fewer than 40 exist.
  constexpr size_t kSlots = 64;
  constexpr size_t kBytes = sizeof(btrfs_ioctl_space_args) + kSlots * sizeof(btrfs_ioctl_space_info);
  alignas(btrfs_ioctl_space_args) unsigned char buffer[kBytes] = {};
  auto* const reply = reinterpret_cast<btrfs_ioctl_space_args*>(buffer);
  reply->space_slots = kSlots;
  if (ioctl(fd, BTRFS_IOC_SPACE_INFO, reply) != 0) return -errno;
  uint64_t flags = 0;
  for (size_t i = 0; i < reply->total_spaces; i++) {
    if ((reply->spaces[i].flags & BTRFS_BLOCK_GROUP_DATA) != 0) flags |= reply->spaces[i].flags;
  }
  if (flags == 0) return -ENODATA;
  return (flags & ~(BTRFS_BLOCK_GROUP_TYPE_MASK | BTRFS_BLOCK_GROUP_RAID0)) != 0;
}

// Bytes of data that Btrfs has allocated or promised since its last commit, and that statfs still counts as free.
// 0 where /sys does not tell.
int64_t UncommittedBytes(std::string path) {
  btrfs_ioctl_fs_info_args info = {};
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return 0;
  ioctl(fd, BTRFS_IOC_FS_INFO, &info);
  close(fd);
  std::string folder = "/sys/fs/btrfs/";
  for (int i = 0; i < BTRFS_FSID_SIZE; i++) {
    if (i == 4 || i == 6 || i == 8 || i == 10) folder += '-';
    for (const int digit : {info.fsid[i] >> 4, info.fsid[i] & 15}) folder += "0123456789abcdef"[digit];
  }
  int64_t sum = 0;
  // Bytes pass through the counters in this order, so those that move meanwhile are not missed.
  for (const char* counter : {"bytes_may_use", "bytes_reserved"}) {
    int64_t bytes = 0;
    std::ifstream(folder + "/allocation/data/" + counter) >> bytes;
    sum += bytes;
  }
  return sum;
}

// Commits Btrfs' running transaction, which releases the blocks that it has freed. Unlike syncfs, it does not write
// the dirty pages of other files.
int64_t CommitBtrfs(int fd) {
  uint64_t transaction = 0;
  if (ioctl(fd, BTRFS_IOC_START_SYNC, &transaction) != 0) return -errno;
  return OrErrno(ioctl(fd, BTRFS_IOC_WAIT_SYNC, &transaction));
}

const Exports kExports = {
    {"lockFile", Bind<LockFile>}, {"lockReaderTable", Bind<LockReaderTable>},
    {"probeFileMap", Bind<ProbeFileMap>}, {"mapFile", Bind<MapFile, Undefined>}, {"reserveRoom", Bind<ReserveRoom>},
    {"punchHole", Bind<PunchHole>}, {"seekData", Bind<SeekData>}, {"beginWriteBack", Bind<BeginWriteBack>},
    {"disableCopyOnWrite", Bind<DisableCopyOnWrite>}, {"enableCopyOnWrite", Bind<EnableCopyOnWrite>},
    {"isCopyOnWrite", Bind<IsCopyOnWrite>}, {"hasRedundantData", Bind<HasRedundantData>},
    {"uncommittedBytes", Bind<UncommittedBytes>}, {"commitBtrfs", Bind<CommitBtrfs>}};

}  // namespace
}  // namespace millrace
