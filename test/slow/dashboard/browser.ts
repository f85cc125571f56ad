/** Opens the dashboard of a daemon in memory in Debian's Chromium. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Browser, chromium, type Page } from 'playwright-core'
import { serveApi } from '#api/server.ts'
import type { Service } from '#api/contract.ts'
import { connectApi } from '#api/client.ts'
import { EditedFile } from '#web/ui/edited-file.ts'
import { type Dashboard, serveDashboard } from '#web/ui/server.ts'

export interface Window {
  readonly width: number
  readonly height: number
  readonly theme?: 'light' | 'dark'
}

/** A laptop and a phone. */
export const windows: readonly Window[] = [
  { width: 1280, height: 800 },
  { width: 390, height: 844 }
]

/** Starts Chromium; it asks for nothing on the Internet. */
export async function openBrowser(stack: AsyncDisposableStack): Promise<Browser> {
  const browser = await chromium.launch({
    executablePath: process.env['CHROMIUM'] ?? '/usr/bin/chromium',
    args: ['--disable-gpu', '--disable-quic', '--disable-background-networking', '--disable-component-update']
  })
  stack.defer(() => browser.close())
  return browser
}

/** Serves the dashboard of a service that has no daemon around it. */
export async function openDashboard(
  service: Service,
  stack: AsyncDisposableStack,
  path?: string
): Promise<Dashboard> {
  const folder = await mkdtemp(join(tmpdir(), 'violin-ui-'))
  stack.defer(() => rm(folder, { recursive: true, force: true }))
  const api = join(folder, 'api.sock')
  const server = await serveApi(api, service)
  stack.defer(() => server.close())
  const file = path === undefined ? {} : { file: new EditedFile(path) }
  const dashboard = await serveDashboard({
    service: connectApi(api),
    api,
    port: 0,
    opened: () => undefined,
    ...file
  })
  return stack.use(dashboard)
}

/** Opens a window and returns its page with all errors of the browser, such as violations of the policy. */
export async function openPage(
  browser: Browser,
  address: string,
  { width, height, theme = 'light' }: Window,
  stack: AsyncDisposableStack
): Promise<{ readonly page: Page; readonly errors: readonly string[] }> {
  const context = await browser.newContext({
    viewport: { width, height },
    colorScheme: theme,
    ignoreHTTPSErrors: true
  })
  stack.defer(() => context.close())
  const page = await context.newPage()
  const errors: string[] = []
  page.on('console', (message) => {
    if (message.type() === 'error') errors.push(message.text())
  })
  page.on('pageerror', (error) => errors.push(String(error)))
  await page.goto(address)
  return { page, errors }
}
