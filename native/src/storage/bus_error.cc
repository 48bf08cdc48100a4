// Handles SIGBUS, which a process gets when it touches a mapped page that cannot be read: the device has failed, or the
// file was truncated. In a guarded file, zeros replace the page, and its reader detects them as corruption. Anywhere
// else, the process exits with a message.
//
// Invariants: (1) the count of faults rises before anybody can see zeros; (2) RestorePages() knows every page of zeros,
// or the process ends; (3) a fault of the writing thread is always fatal, because it might store the zeros.

#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <memory>

#include "binding.h"

namespace millrace {
namespace {

// LMDB's meta pages, where zeros would go unnoticed.
constexpr uintptr_t kPagesNeverReplaced = 2;
constexpr size_t kReplacedMax = 256;

// A signal handler may use nothing that allocates or locks.
struct Message {
  char text[4096];
  size_t length = 0;

  void Set(std::string_view from) { length = from.copy(text, sizeof(text)); }
};
Message fatal_message, fatal_reader_table_message;

uintptr_t page_bytes = 4096;
std::atomic<uintptr_t> map_from{0};
std::atomic<uintptr_t> map_to{0};
std::atomic<int> map_fd{-1};
std::atomic<long> fatal_thread{0};
std::atomic<int64_t> faults{0};
// Addresses of pages of zeros; 0 is a free slot.
std::atomic<uintptr_t> replaced[kReplacedMax];

bool Replace(uintptr_t address) {
  const uintptr_t from = map_from.load();
  if (from == 0 || address < from + kPagesNeverReplaced * page_bytes || address >= map_to.load()) return false;
  if (syscall(SYS_gettid) == fatal_thread.load()) return false;
  const uintptr_t page = address & ~(page_bytes - 1);
  faults.fetch_add(1);
  void* const zeros = mmap(reinterpret_cast<void*>(page), page_bytes, PROT_READ,
                           MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0);
  if (zeros == MAP_FAILED) return false;
  for (auto& slot : replaced) {
    uintptr_t free_slot = 0;
    if (slot.compare_exchange_strong(free_slot, page)) return true;
  }
  return false;
}

// Whether the address lies in a mapping of lock.mdb. A line of the list begins with "from-to " and ends with the path.
bool IsInReaderTable(uintptr_t address) {
  constexpr std::string_view kName = "/lock.mdb";
  const int fd = open("/proc/self/maps", O_RDONLY | O_CLOEXEC);
  uintptr_t range[2] = {0, 0};
  size_t field = 0, matched = 0;
  bool is_found = false;
  for (char byte = 0; !is_found && read(fd, &byte, 1) == 1;) {
    if (byte == '\n') {
      is_found = matched == kName.size() && range[0] <= address && address < range[1];
      range[0] = range[1] = field = matched = 0;
    } else if (field == 2) {
      matched = matched < kName.size() && byte == kName[matched] ? matched + 1 : byte == '/';
    } else if (byte == '-' || byte == ' ') {
      field++;
    } else {
      range[field] = 16 * range[field] + static_cast<uintptr_t>(byte <= '9' ? byte - '0' : byte - 'a' + 10);
    }
  }
  close(fd);
  return is_found;
}

void OnBusError(int, siginfo_t* info, void*) {
  const int error = errno;
  const auto address = reinterpret_cast<uintptr_t>(info->si_addr);
  if (info->si_code > 0 && Replace(address)) {
    errno = error;
    return;
  }
  const Message& message = IsInReaderTable(address) ? fatal_reader_table_message : fatal_message;
  [[maybe_unused]] const ssize_t written = write(STDERR_FILENO, message.text, message.length);
  _exit(1);
}

struct Range {
  uintptr_t from = 0;
  uintptr_t to = 0;
};

// Where the process has mapped that file from its beginning.
Range MappingOf(const char* path) {
  Range range;
  const std::unique_ptr<char, decltype(&std::free)> real(realpath(path, nullptr), &std::free);
  const std::unique_ptr<FILE, decltype(&std::fclose)> maps(std::fopen("/proc/self/maps", "re"), &std::fclose);
  if (real == nullptr || maps == nullptr) return range;
  char* line = nullptr;
  size_t room = 0;
  while (range.from == 0 && getline(&line, &room, maps.get()) > 0) {
    line[std::strcspn(line, "\n")] = '\0';
    unsigned long from = 0;
    unsigned long to = 0;
    unsigned long offset = 0;
    int name_at = 0;
    if (std::sscanf(line, "%lx-%lx %*s %lx %*s %*s %n", &from, &to, &offset, &name_at) < 3 || name_at == 0) continue;
    if (offset == 0 && std::strcmp(line + name_at, real.get()) == 0) range = {from, to};
  }
  std::free(line);
  return range;
}

// A fatal fault then writes `message`, up to 4 KiB of it, to standard error and exits with status 1. 0, or -errno.
// A fault in LMDB's lock.mdb writes the other message.
int InstallBusErrorHandler(std::string_view message, std::string_view reader_table_message) {
  fatal_message.Set(message);
  fatal_reader_table_message.Set(reader_table_message);
  struct sigaction action = {};
  action.sa_sigaction = OnBusError;
  action.sa_flags = SA_SIGINFO;
  return sigaction(SIGBUS, &action, nullptr) == 0 ? 0 : -errno;
}

// The number of pages replaced since the process started.
int64_t ReadFaults() { return faults.load(); }

// Maps the file again where its pages were replaced, so that the next access retries the device. Returns their number.
int64_t RestorePages() {
  int64_t count = 0;
  for (auto& slot : replaced) {
    const uintptr_t page = slot.exchange(0);
    if (page == 0) continue;
    count++;
    mmap(reinterpret_cast<void*>(page), page_bytes, PROT_READ, MAP_SHARED | MAP_FIXED, map_fd.load(),
         static_cast<off_t>(page - map_from.load()));
  }
  return count;
}

// Call it before the file is unmapped.
void UnguardMapped() {
  RestorePages();
  map_from.store(0);
  const int fd = map_fd.exchange(-1);
  if (fd >= 0) close(fd);
}

// Guards a file that is already mapped, except its first two pages. One file is guarded at a time. 0, or -errno.
int GuardMapped(std::string path) {
  // An embedded server installs no handler.
  if (fatal_message.length == 0) return -ENOTSUP;
  UnguardMapped();
  page_bytes = static_cast<uintptr_t>(sysconf(_SC_PAGESIZE));
  const Range range = MappingOf(path.c_str());
  if (range.from == 0) return -ENOENT;
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return -errno;
  map_fd.store(fd);
  map_to.store(range.to);
  map_from.store(range.from);
  return 0;
}

// Makes the faults of the calling thread fatal in a guarded file too. It applies to one thread at a time.
void MakeBusErrorFatal() { fatal_thread.store(syscall(SYS_gettid)); }

const Exports kExports = {{"installBusErrorHandler", Bind<InstallBusErrorHandler>}, {"guardMapped", Bind<GuardMapped>},
                          {"unguardMapped", Bind<UnguardMapped>}, {"readFaults", Bind<ReadFaults>},
                          {"restorePages", Bind<RestorePages>}, {"makeBusErrorFatal", Bind<MakeBusErrorFatal>}};

}  // namespace
}  // namespace millrace
