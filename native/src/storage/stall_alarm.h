// Writes a line to the log while the thread that would otherwise write it is waiting for the disk.
#pragma once

#include <cstdint>
#include <string>

namespace millrace {

// Call once, before the alarm is set. An empty `log_path` means standard output. Returns 0, or -errno.
int PrepareStallAlarm(std::string log_path, std::string message);

// The message is logged as a warning after `ms`, unless this is called again before. 0 turns the alarm off.
void SetStallAlarm(int64_t ms);

}  // namespace millrace
