// A function with a stack of its own, on the caller's thread: it can be suspended at any depth, and resumed.
// Nothing may be thrown out of it, and V8 must never run on it.
#pragma once

#include <cstddef>

// swapcontext asks the kernel for the signal mask each time, which costs more than a command; but AddressSanitizer
// follows it, and every processor has it.
#if defined(__x86_64__) && !defined(__SANITIZE_ADDRESS__)
#define MILLRACE_OWN_SWITCH 1
#else
#include <ucontext.h>
#endif
#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/common_interface_defs.h>
#endif

#include "check.h"

namespace millrace {

class Fiber {
 public:
  // Must not return.
  using Body = void (*)(void* user);

  ~Fiber();
  // False when there is no memory. The first Enter() calls `body`. The fiber must not move afterwards.
  bool Open(size_t stack_bytes, Body body, void* user);
  // Runs it until it leaves.
  inline void Enter();
  // From inside; returns at the next Enter().
  inline void Leave();
  bool IsInside() const { return inside_; }

 private:
#ifdef MILLRACE_OWN_SWITCH
  struct Context {
    void* instruction;
    void* stack;
    void* frame;
  };
#else
  struct Context {
    ucontext_t state;
    // For AddressSanitizer, which must know the stack to clear what an error unwinds.
    const void* stack;
    size_t stack_bytes;
  };
#endif
  static inline void Switch(Context* from, Context* to);
  static void Begin();
  static void Start(Fiber* fiber);

  Context own_ = {};
  Context caller_ = {};
  Body body_ = nullptr;
  void* user_ = nullptr;
  void* mapped_ = nullptr;
  size_t mapped_bytes_ = 0;
  bool inside_ = false;
  bool begun_ = false;
};

#ifdef MILLRACE_OWN_SWITCH
// Inline and by a jump, so that the processor's return address predictions stay right for the frames beneath.
inline __attribute__((always_inline)) void Fiber::Switch(Context* from, Context* to) {
  asm volatile(
      "leaq 1f(%%rip), %%rax\n"
      "movq %%rax, (%0)\n"
      "movq %%rsp, 8(%0)\n"
      "movq %%rbp, 16(%0)\n"
      "movq 8(%1), %%rsp\n"
      "movq 16(%1), %%rbp\n"
      "jmpq *(%1)\n"
      "1:"
      : "+D"(from), "+S"(to)
      :
      : "rax", "rbx", "rcx", "rdx", "r8", "r9", "r10", "r11", "r12", "r13", "r14", "r15", "xmm0", "xmm1", "xmm2",
        "xmm3", "xmm4", "xmm5", "xmm6", "xmm7", "xmm8", "xmm9", "xmm10", "xmm11", "xmm12", "xmm13", "xmm14", "xmm15",
        "cc", "memory");
}
#else
inline void Fiber::Switch(Context* from, Context* to) {
#ifdef __SANITIZE_ADDRESS__
  void* fake_stack = nullptr;
  __sanitizer_start_switch_fiber(&fake_stack, to->stack, to->stack_bytes);
#endif
  swapcontext(&from->state, &to->state);
#ifdef __SANITIZE_ADDRESS__
  __sanitizer_finish_switch_fiber(fake_stack, &to->stack, &to->stack_bytes);
#endif
}
#endif

inline void Fiber::Enter() {
  CHECK(!inside_, "a fiber is entered only from outside");
  if (!begun_) Start(this);
  inside_ = true;
  Switch(&caller_, &own_);
  inside_ = false;
}

inline void Fiber::Leave() {
  CHECK(inside_, "only a running fiber is suspended");
  Switch(&own_, &caller_);
}

}  // namespace millrace
