// Results as text: Markdown tables, whole or row by row, and lines of named figures.

type Cells = readonly (string | number)[]

const NAME_COLUMNS = 32

const rowOf = (cells: Cells): string => `| ${cells.join(' | ')} |`

export function table(head: Cells, rows: readonly Cells[]): string {
  return [head, head.map(() => '---'), ...rows].map(rowOf).join('\n')
}

/** Begins a table whose rows are printed as they are measured. */
export function printHead(...head: Cells): void {
  console.log(`\n${table(head, [])}`)
}

export function printRow(...cells: Cells): void {
  console.log(rowOf(cells))
}

export function printFigures(name: string, figures: Readonly<Record<string, number>>): void {
  const texts = Object.entries(figures).map(([figure, value]) => `${figure} ${Number(value.toFixed(2))}`)
  console.log(`${name.padEnd(NAME_COLUMNS)} ${texts.join(', ')}`)
}
