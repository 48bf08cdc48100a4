// A function with a stack of its own, on the caller's thread: it can be suspended at any depth, and resumed.
// Nothing may be thrown out of it, and V8 must never run on it.
#pragma once

#include <cstddef>

// swapcontext asks the kernel for the signal mask each time, which costs more than a command; but AddressSanitizer
// follows it, and every processor has it.
#if (defined(__x86_64__) || defined(__aarch64__)) && !defined(__SANITIZE_ADDRESS__)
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
#ifdef __aarch64__
  register Context* x0 asm("x0") = from;
  register Context* x1 asm("x1") = to;
  // The link register is cleared, as Begin()'s return address. With branch target identification, a jump through x16
  // may land on a function's entry or on `bti j`, which is written as the hint that older processors ignore.
  asm volatile(
      "adr x16, 1f\n"
      "mov x17, sp\n"
      "stp x16, x17, [%0]\n"
      "str x29, [%0, 16]\n"
      "ldp x16, x17, [%1]\n"
      "ldr x29, [%1, 16]\n"
      "mov sp, x17\n"
      "mov x30, xzr\n"
      "br x16\n"
      "1: hint 36"
      : "+r"(x0), "+r"(x1)
      :
      : "x2", "x3", "x4", "x5", "x6", "x7", "x8", "x9", "x10", "x11", "x12", "x13", "x14", "x15", "x16", "x17", "x18",
        "x19", "x20", "x21", "x22", "x23", "x24", "x25", "x26", "x27", "x28", "x30", "v0", "v1", "v2", "v3", "v4", "v5",
        "v6", "v7", "v8", "v9", "v10", "v11", "v12", "v13", "v14", "v15", "v16", "v17", "v18", "v19", "v20", "v21",
        "v22", "v23", "v24", "v25", "v26", "v27", "v28", "v29", "v30", "v31", "cc", "memory");
#else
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
#endif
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
