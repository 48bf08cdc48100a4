// The records of an RDB file. After the nine-byte header, each opens with one of these or with the type of a value.

/**
 * Types are numbered upwards and the other records downwards. From here on, an unknown number is taken for a record.
 */
export const OPCODE_MIN = 0xe0

export const OPCODE = {
  /** Only in Millrace's own files: the prefix definitions of the selected database. */
  PREFIXES: 0xe0,
  /** Only in Redis' files. The next key is exempt from eviction. */
  NO_EVICTION: 0xf1,
  HASH_TEMPLATE: 0xf2,
  /** Only in Valkey's files. */
  COMMAND: 0xf2,
  KEY_METADATA: 0xf3,
  /** Only in Valkey's files. */
  SLOT_IMPORT: 0xf3,
  SLOT_INFO: 0xf4,
  FUNCTION: 0xf5,
  MODULE_AUX: 0xf7,
  IDLE: 0xf8,
  FREQUENCY: 0xf9,
  AUX: 0xfa,
  SIZES: 0xfb,
  EXPIRE_MS: 0xfc,
  EXPIRE_S: 0xfd,
  DATABASE: 0xfe,
  END: 0xff,
} as const
