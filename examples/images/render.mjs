// The CPU-heavy part, which runs in a pool's threads: draws a picture of the Mandelbrot set as a PGM file.

import { writeFile } from 'node:fs/promises'

const SHADES = 255

export default async function render({ width, path }) {
  const pixels = Buffer.alloc(width * width)
  for (let at = 0; at < pixels.length; at++) {
    const [a, b] = [(3 * (at % width)) / width - 2, (3 * Math.floor(at / width)) / width - 1.5]
    for (let [x, y] = [0, 0]; pixels[at] < SHADES && x * x + y * y < 4; pixels[at]++)
      [x, y] = [x * x - y * y + a, 2 * x * y + b]
  }
  await writeFile(path, [`P5 ${width} ${width} ${SHADES}\n`, pixels])
  return { width, path }
}
