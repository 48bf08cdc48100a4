// The README repeats figures of the benchmarks page, so a new measurement must reach both.

import t from 'tap'
import { sectionOf } from '../../support/document-program.js'
import { textOf } from '../../support/sources.js'

const figuresIn = (text: string): string[] => text.match(/\d+(?:[,.]\d+)*/g) ?? []

t.test("the README's figures stand on the benchmarks page", async t => {
  const measured = new Set(figuresIn(textOf('docs/reference/benchmarks.md')))
  const [introduction] = textOf('README.md').split(/^## /m)
  const reasons = introduction.match(/^- .*/gm)!.join('\n')
  const results = sectionOf('README.md#performance').replace(/^\|[^|]*/gm, '')
  const quoted = [...figuresIn(reasons), ...figuresIn(results)]
  t.ok(quoted.length > 0)
  t.same(
    quoted.filter(figure => !measured.has(figure)),
    [],
  )
})
