#include "lua/fiber.h"

#include <sys/mman.h>

namespace millrace {
namespace {

// Beneath the stack, and more than any one frame: an overflow is a fault, never a write into something else.
constexpr size_t kGuardBytes = 256 * 1024;

// Begin() takes no argument, so this passes it the fiber.
thread_local Fiber* starting = nullptr;

}  // namespace

Fiber::~Fiber() {
  if (mapped_ != nullptr) munmap(mapped_, mapped_bytes_);
}

bool Fiber::Open(size_t stack_bytes, Body body, void* user) {
  const size_t bytes = kGuardBytes + stack_bytes;
  void* mapped = mmap(nullptr, bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
  if (mapped == MAP_FAILED) return false;
  mapped_ = mapped;
  mapped_bytes_ = bytes;
  char* stack = static_cast<char*>(mapped) + kGuardBytes;
  if (mprotect(stack, stack_bytes, PROT_READ | PROT_WRITE) != 0) return false;
  body_ = body;
  user_ = user;
#if defined(MILLRACE_OWN_SWITCH) && defined(__aarch64__)
  own_ = {reinterpret_cast<void*>(&Begin), stack + stack_bytes, nullptr};
#elif defined(MILLRACE_OWN_SWITCH)
  // As after a call. The return address is zero, at which unwinders and profilers stop.
  own_ = {reinterpret_cast<void*>(&Begin), stack + stack_bytes - sizeof(void*), nullptr};
#else
  if (getcontext(&own_.state) != 0) return false;
  own_.stack = own_.state.uc_stack.ss_sp = stack;
  own_.stack_bytes = own_.state.uc_stack.ss_size = stack_bytes;
  makecontext(&own_.state, Begin, 0);
#endif
  return true;
}

void Fiber::Start(Fiber* fiber) {
  fiber->begun_ = true;
  starting = fiber;
}

void Fiber::Begin() {
#ifdef __SANITIZE_ADDRESS__
  __sanitizer_finish_switch_fiber(nullptr, &starting->caller_.stack, &starting->caller_.stack_bytes);
#endif
  starting->body_(starting->user_);
  CheckFailed(__FILE__, __LINE__, "the body of a fiber never returns");
}

}  // namespace millrace
