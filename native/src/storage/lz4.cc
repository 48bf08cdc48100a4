// Compiles the LZ4 source that the lmdb package ships. scripts/install/native.mjs puts it on the include path.

// The addon exports none of LZ4's functions, so the linker drops the unused ones.
#define LZ4LIB_VISIBILITY
#include <lz4.c>
