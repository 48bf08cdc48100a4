// Results as text: Markdown tables and rounded numbers.

type Cells = readonly (string | number)[]

const THREE_DIGITS = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 })

export const tableRow = (cells: Cells): string => `| ${cells.join(' | ')} |`

export function table(head: Cells, rows: readonly Cells[]): string {
  return [head, head.map(() => '---'), ...rows].map(tableRow).join('\n')
}

/** In decimal units, such as '1.07 GB'. */
export function formatBytes(bytes: number): string {
  return bytes >= 999.5e6 ? `${formatNumber(bytes, 1e9)} GB` : `${formatNumber(bytes, 1e6)} MB`
}

export function formatNumber(value: number, unit = 1): string {
  return Number.isFinite(value) ? THREE_DIGITS.format(value / unit) : '-'
}
