// The color theme: the system's, until the user picks one.

import { Store } from './store.js'

type Theme = 'light' | 'dark'

const STORAGE_KEY = 'millrace-theme'
const system = matchMedia('(prefers-color-scheme: dark)')

export const theme = new Store<Theme>('light')

/** Browsers that block site data throw on any access. */
function storage(): Storage | undefined {
  try {
    return localStorage
  } catch {
    return undefined
  }
}

function apply(choice = storage()?.getItem(STORAGE_KEY)): void {
  const value = (choice ? choice === 'dark' : system.matches) ? 'dark' : 'light'
  document.documentElement.dataset.theme = value
  theme.set(value)
}

export function toggleTheme(): void {
  apply(theme.get() === 'dark' ? 'light' : 'dark')
  storage()?.setItem(STORAGE_KEY, theme.get())
}

apply()
system.addEventListener('change', () => apply())
