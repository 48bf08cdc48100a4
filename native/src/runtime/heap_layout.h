// Where the process's own memory lies. Among very many keys a command mostly waits for addresses to be translated, and
// in a virtual machine each step of a translation is one more (docs/decisions/0032). Linux only; elsewhere both fail.
#pragma once

namespace millrace {

// V8 asks for each page of its heap at a random address of the lowest 64 TiB, so that each has page tables of its own.
// This reserves what is free of that range, which takes no memory: the kernel then puts the pages side by side. False,
// with nothing reserved, where address space is limited.
bool CloseScatteredRange();

// Starts a thread that has the kernel turn each 2 MiB of anonymous memory that are all resident into one huge page,
// so the process grows by nothing. It rests while the process takes no new memory. False where the system has huge
// pages switched off or cannot be asked for them (before Linux 6.1).
bool StartGatheringHugePages();

}  // namespace millrace
