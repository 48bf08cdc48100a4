// Drives the Chromium on PATH, and records what no page may do: throw, violate its CSP or contact another origin.

import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { chromium } from 'playwright-core'
import type { Browser, Locator, Page } from 'playwright-core'
import type { Test } from 'tap'

export const CHROMIUM = (process.env.PATH ?? '')
  .split(delimiter)
  .flatMap(directory => ['chromium', 'chromium-browser'].map(name => join(directory, name)))
  .find(existsSync)

/** The option replaces Playwright's list, so this one repeats what matters of it. */
const UNWANTED_FEATURES = [
  ['AvoidUnnecessaryBeforeUnloadCheckSync', 'DestroyProfileOnBrowserClose', 'PaintHolding'],
  ['HttpsUpgrades', 'HttpsFirstBalancedModeAutoEnable', 'AvoidCorsURLLoaderRestartOnRedirect'],
  ['AimEnabled', 'LensOverlay', 'MediaRouter', 'NetworkTimeServiceQuerying', 'OptimizationHints', 'PreconnectToSearch'],
  // Even without a screen, each window would spend a second on the pages of its address bar.
  ['WebUIOmniboxPopup', 'WebUIOmniboxAimPopup', 'SpareRendererForSitePerProcess'],
].flat()

export function launchBrowser(): Promise<Browser> {
  // Playwright turns off background networking; the resolver rule stops the look-ups that remain.
  const args = ['--disable-gpu', '--disable-quic', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1']
  return chromium.launch({ executablePath: CHROMIUM, args: [...args, `--disable-features=${UNWANTED_FEATURES}`] })
}

export async function watchedPage(browser: Browser, origin: string): Promise<{ page: Page; problems: string[] }> {
  const page = await browser.newPage({
    baseURL: origin,
    viewport: { width: 1100, height: 760 },
    timezoneId: 'Asia/Tokyo',
    // The tests make their own certificates.
    ignoreHTTPSErrors: origin.startsWith('https:'),
  })
  const problems: string[] = []
  page.setDefaultTimeout(120_000)
  page.on('pageerror', error => problems.push(`error: ${error.message}`))
  page.on('console', message => {
    if (/Content.Security.Policy/i.test(message.text())) problems.push(message.text())
  })
  page.on('request', request => {
    const url = request.url()
    if (!url.startsWith(`${origin}/`) && !url.startsWith('data:')) problems.push(`request: ${url}`)
  })
  return { page, problems }
}

/** The page is closed with the case, which fails if the page has misbehaved. */
export async function visit(t: Test, browser: Browser, origin: string, path = '/') {
  const { page, problems } = await watchedPage(browser, origin)
  t.teardown(async () => {
    await page.close()
    if (problems.length > 0) throw new Error(problems.join('\n'))
  })
  const shown = (what: string | RegExp | Locator): Locator =>
    (typeof what === 'string' || what instanceof RegExp ? page.getByText(what) : what).first()
  return {
    page,
    dialog: page.getByRole('dialog'),
    open: (view: string) => page.goto(`${path}#/${view}`),
    button: (name: string) => page.getByRole('button', { name, exact: true }),
    row: (index: number, hasText: string | RegExp) => page.locator('tbody tr').nth(index).filter({ hasText }),
    sees: (what: string | RegExp | Locator) => t.resolves(shown(what).waitFor(), `shows ${what}`),
  }
}
