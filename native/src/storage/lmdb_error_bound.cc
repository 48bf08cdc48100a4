#include "storage/lmdb_error_bound.h"

#include <fcntl.h>
#include <link.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <unistd.h>

#include <cstdarg>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <ctime>

namespace millrace {
namespace {

constexpr char kMessage[] = "Attempting to write page at position";
constexpr size_t kBufferBytes = 100;

int Format(char* out, size_t capacity, const char* format, va_list values) {
  if (std::strncmp(format, kMessage, sizeof(kMessage) - 1) == 0) capacity = kBufferBytes;
  return capacity == SIZE_MAX ? std::vsprintf(out, format, values) : std::vsnprintf(out, capacity, format, values);
}

int Sprintf(char* out, const char* format, ...) {
  va_list values;
  va_start(values, format);
  const int length = Format(out, SIZE_MAX, format, values);
  va_end(values);
  return length;
}

// What sprintf compiles to under _FORTIFY_SOURCE.
int CheckedSprintf(char* out, int, size_t capacity, const char* format, ...) {
  va_list values;
  va_start(values, format);
  const int length = Format(out, capacity, format, values);
  va_end(values);
  return length;
}

int OpenCloseOnExec(const char* path, int flags, ...) {
  va_list values;
  va_start(values, flags);
  const mode_t mode = (flags & O_CREAT) != 0 ? va_arg(values, mode_t) : 0;
  va_end(values);
  return open(path, flags | O_CLOEXEC, mode);
}

pid_t ReaderId() {
  static const pid_t id = [] {
    uint32_t bits = 0;
    if (getrandom(&bits, sizeof(bits), GRND_NONBLOCK) != sizeof(bits)) {
      timespec now = {};
      clock_gettime(CLOCK_REALTIME, &now);
      bits = static_cast<uint32_t>(now.tv_nsec);
    }
    // Above every real PID, which other programs and earlier releases use.
    constexpr uint32_t kFirst = 1u << 30;
    return static_cast<pid_t>(kFirst + bits % kFirst);
  }();
  return id;
}

void* ReplacementFor(const char* symbol) {
  if (std::strcmp(symbol, "getpid") == 0) return reinterpret_cast<void*>(ReaderId);
  if (std::strcmp(symbol, "open") == 0 || std::strcmp(symbol, "open64") == 0) {
    return reinterpret_cast<void*>(OpenCloseOnExec);
  }
  if (std::strcmp(symbol, "sprintf") == 0) return reinterpret_cast<void*>(Sprintf);
  if (std::strcmp(symbol, "__sprintf_chk") == 0) return reinterpret_cast<void*>(CheckedSprintf);
  return nullptr;
}

const ElfW(Phdr)* Segment(const dl_phdr_info& library, ElfW(Word) type) {
  for (int i = 0; i < library.dlpi_phnum; i++) {
    if (library.dlpi_phdr[i].p_type == type) return &library.dlpi_phdr[i];
  }
  return nullptr;
}

uintptr_t DynamicValue(const dl_phdr_info& library, int tag) {
  const auto* entry = reinterpret_cast<const ElfW(Dyn)*>(library.dlpi_addr + Segment(library, PT_DYNAMIC)->p_vaddr);
  for (; entry->d_tag != DT_NULL; entry++) {
    if (entry->d_tag == tag) return entry->d_un.d_val;
  }
  return 0;
}

// glibc relocates these addresses in place; musl leaves them relative.
template <typename T>
const T* DynamicTable(const dl_phdr_info& library, int tag) {
  const uintptr_t value = DynamicValue(library, tag);
  return reinterpret_cast<const T*>(value < library.dlpi_addr ? library.dlpi_addr + value : value);
}

bool SetImport(const dl_phdr_info& library, uintptr_t offset, void* function) {
  void** const slot = reinterpret_cast<void**>(library.dlpi_addr + offset);
  if (*slot == function) return true;
  const uintptr_t page_bytes = sysconf(_SC_PAGESIZE);
  const uintptr_t page_mask = ~(page_bytes - 1);
  void* const page = reinterpret_cast<void*>((library.dlpi_addr + offset) & page_mask);
  const auto* relro = Segment(library, PT_GNU_RELRO);
  const bool read_only =
      relro != nullptr && offset >= relro->p_vaddr && offset < ((relro->p_vaddr + relro->p_memsz) & page_mask);
  if (read_only && mprotect(page, page_bytes, PROT_READ | PROT_WRITE) != 0) return false;
  *slot = function;
  if (read_only) mprotect(page, page_bytes, PROT_READ);
  return true;
}

int Redirect(const dl_phdr_info& library, int table_tag, int size_tag) {
  const auto* relocations = DynamicTable<Elf64_Rela>(library, table_tag);
  const auto* symbols = DynamicTable<Elf64_Sym>(library, DT_SYMTAB);
  const char* names = DynamicTable<char>(library, DT_STRTAB);
  const size_t count = DynamicValue(library, size_tag) / sizeof(Elf64_Rela);
  int redirected = 0;
  for (size_t i = 0; i < count; i++) {
    void* const function = ReplacementFor(names + symbols[ELF64_R_SYM(relocations[i].r_info)].st_name);
    if (function != nullptr && SetImport(library, relocations[i].r_offset, function)) redirected++;
  }
  return redirected;
}

int Visit(dl_phdr_info* library, size_t, void* redirected) {
  if (std::strstr(library->dlpi_name, "/lmdb.node") != nullptr) {
    *static_cast<int*>(redirected) +=
        Redirect(*library, DT_JMPREL, DT_PLTRELSZ) + Redirect(*library, DT_RELA, DT_RELASZ);
  }
  return 0;
}

}  // namespace

int BoundLmdbErrors() {
  int redirected = 0;
  if (sizeof(void*) == sizeof(Elf64_Addr)) dl_iterate_phdr(Visit, &redirected);
  return redirected;
}

}  // namespace millrace
