// Renders a plot as SVG, in the colours that all benchmarks share.

import * as echarts from 'echarts'

export const MILLRACE = '#1f7a8c'
export const PEER = '#c0392b'

export function svg(width: number, height: number, option: echarts.EChartsOption): string {
  const chart = echarts.init(null, null, { renderer: 'svg', ssr: true, width, height })
  chart.setOption({ animation: false, backgroundColor: '#ffffff', ...option })
  const text = chart.renderToSVGString()
  chart.dispose()
  return text
}
