/** Builds the manual's site as a clone does, without the repository's address, and looks at it in Chromium. */
import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { chromiumArguments, programs, provideProgram } from '@sendonce/test-services/programs';
import { type Browser, chromium, type Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { repositoryRoot } from '../workspaces.ts';

const run = promisify(execFile);
let folder: string;
let browser: Browser;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'sendonce-site-'));
  const options = {
    cwd: join(repositoryRoot, 'site'),
    env: { ...process.env, GITHUB_REPOSITORY: undefined, NODE_ENV: undefined },
  };
  await run('npm', ['install', '--no-save', '--no-audit'], options);
  await run('npx', ['vitepress', 'build', '--outDir', folder], options);
  browser = await chromium.launch({ executablePath: provideProgram(programs.chromium), args: chromiumArguments });
}, 600_000);

afterAll(async () => {
  await browser?.close();
  await rm(folder, { recursive: true, force: true });
});

/** The browser reads the built files, so no server is needed. */
async function opened(path: string, width = 1_280): Promise<Page> {
  const page = await browser.newPage({ viewport: { width, height: 900 } });
  await page.route('**/*', (route) => route.fulfill({ path: join(folder, new URL(route.request().url()).pathname) }));
  await page.goto(`http://localhost/${path}.html`, { waitUntil: 'networkidle' });
  return page;
}

it.each([1_280, 1_440, 1_536, 1_700, 1_800, 2_200])(
  'at %i pixels, the sidebar is whole, and nothing overlaps it',
  async (width) => {
    await using page = await opened('guide/getting-started', width);
    const boxOf = async (selector: string) => (await page.locator(selector).first().boundingBox())!;
    const links = await boxOf('.VPSidebar .nav');
    expect(links.x).toBeGreaterThanOrEqual(32);
    expect(links.width).toBeGreaterThanOrEqual(200);
    expect((await boxOf('.VPNavBarTitle .title')).x).toBe(links.x);
    for (const selector of ['.vp-doc h1', '.DocSearch-Button'])
      expect((await boxOf(selector)).x, selector).toBeGreaterThanOrEqual(links.x + links.width + 32);
    const search = await boxOf('.VPNavBar .content-body');
    expect(search.x + search.width).toBeLessThanOrEqual(width);
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(width);
  },
);

it.each([
  ['error code CONFLICT', 'errors.html#conflict'],
  ['CONFLICT', 'errors.html#conflict'],
  ['what does the error DELIVERY_TIMEOUT mean', 'errors.html#delivery_timeout'],
  ['error code BUFFER_FULL', 'errors.html#buffer_full'],
  ['error codes', 'errors.html#errors-and-warnings'],
  ['warning codes', 'errors.html#errors-and-warnings'],
])('a search for “%s” finds %s first', async (query, entry) => {
  await using page = await opened('index');
  await page.locator('.DocSearch-Button').click();
  await page.locator('#localsearch-input').fill(query);
  expect(await page.locator('a.result').first().getAttribute('href')).toBe(`/reference/${entry}`);
});

it('on a phone, the text of the diagram of retry topics is at least 12 pixels high', async () => {
  await using page = await opened('guide/failures', 360);
  const { width } = (await page.getByAltText('moves through the retry topics').boundingBox())!;
  const svg = await readFile(join(repositoryRoot, 'docs/images/retries.svg'), 'utf8');
  const smallest = Math.min(...svg.matchAll(/font-size="(\d+)"/g).map(([, size]) => Number(size)));
  expect((smallest * width) / Number(/viewBox="0 0 (\d+)/.exec(svg)![1])).toBeGreaterThanOrEqual(12);
});

it('shows the path of each file of the repository that a page links', async () => {
  await using page = await opened('guide/deploying');
  expect(await page.locator('.vp-doc p').first().innerText()).toContain(
    'invoicing.ts (examples/invoicing/src/invoicing.ts)',
  );
});
