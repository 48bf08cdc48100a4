// The command table as the rules of users see it: visible rows by name, with their subcommands, and by category.

import { categoriesOf, CATEGORIES } from '../table/command-info.js'
import { Flag } from '../table/metadata.js'
import type { CommandMetadata } from '../table/metadata.js'
import type { CommandTable, CommandEntry } from '../table/table.js'

export class AclCatalog {
  readonly #table: CommandTable
  readonly #categories = new Map<string, CommandEntry[]>()

  constructor(table: CommandTable) {
    this.#table = table
    for (const category of CATEGORIES) this.#categories.set(category, [])
    for (const command of table.entries) {
      if ((command.flags & Flag.Internal) !== 0) continue
      for (const category of categoriesOf(command.spec as CommandMetadata))
        this.#categories.get(category)?.push(command)
    }
  }

  /** CommandEntry.index lies below it. */
  get rowCount(): number {
    return this.#table.entries.length
  }

  /** The row of a full name in any case, 'config|get' for a subcommand. */
  row(fullName: string): CommandEntry | undefined {
    const command = this.#table.byName(fullName)
    return command === undefined || (command.flags & Flag.Internal) !== 0 ? undefined : command
  }

  /** A row and those of its subcommands. */
  family(command: CommandEntry): readonly CommandEntry[] {
    return [command, ...(command.spec.subcommands ?? []).map(spec => this.#table.byName(spec.name)!)]
  }

  /** The rows of a category, named in any case without '@'; undefined when there is no such category. */
  category(name: string): readonly CommandEntry[] | undefined {
    return this.#categories.get(name.toLowerCase())
  }
}
