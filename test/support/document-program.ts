// Runs a program of a document, as it stands, the way a reader would.

import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { ROOT, textOf } from './sources.js'

/** A heading's anchor, as GitHub derives it. */
export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-')
}

/** A page, or with `page#anchor` only the section under that second-level heading. */
export function sectionOf(path: string): string {
  const [page, anchor] = path.split('#')
  if (anchor === undefined) return textOf(page)
  const section = textOf(page)
    .split(/^## /m)
    .find(text => anchorOf(text.split('\n')[0]) === anchor)
  if (section === undefined) throw new Error(`${page} has no section #${anchor}`)
  return section
}

/** The fenced blocks of `language`, without the indentation of a list item. */
export function blocksOf(path: string, language: string): string[] {
  return Array.from(sectionOf(path).matchAll(/^( *)```(\w*)\n([\s\S]*?)^\1```$/gm))
    .filter(block => block[2] === language)
    .map(([, indent, , text]) => text.replace(new RegExp(`^${indent}`, 'gm'), ''))
}

/** Block `index` of JavaScript in `path`, run by node with `args`; it imports this package by its name. */
export async function runProgramOf(
  path: string,
  args: readonly string[],
  index = 0,
): Promise<{ stdout: string; lines: number }> {
  const program = blocksOf(path, 'js').at(index)
  if (program === undefined) throw new Error(`${path} holds no program`)
  // A package knows itself by its name only from inside its own folder. Other tests copy dist/ and the sources.
  mkdirSync(join(ROOT, '.tap'), { recursive: true })
  const folder = mkdtempSync(join(ROOT, '.tap/program-'))
  try {
    const file = join(folder, 'program.mjs')
    writeFileSync(file, program)
    const { stdout } = await promisify(execFile)(process.execPath, [file, ...args], { timeout: 60_000 })
    return { stdout, lines: program.split('\n').filter(line => line !== '').length }
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
