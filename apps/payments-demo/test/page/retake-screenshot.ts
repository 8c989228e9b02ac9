// Retakes the picture in the demo's README: three payments, one with a lost response and one that is sent twice.

import { join } from 'node:path';
import { chromiumArguments, programs, provideProgram } from '@sendonce/test-services/programs';
import { chromium } from 'playwright-core';
import { order, settledBooks } from '../../src/system/memory-system.testkit.ts';
import { showSystem } from './page.testkit.ts';

const { system, cluster, url } = await showSystem();
const browser = await chromium.launch({ executablePath: provideProgram(programs.chromium), args: chromiumArguments });
try {
  for (const key of ['first', 'second', 'third']) {
    if (key === 'second') cluster.faults.loseReply({ topic: 'payments' });
    await system.pay(order, key);
    await settledBooks(system);
  }
  await system.resend({ client: order.from, key: 'third' });
  const page = await browser.newPage({ viewport: { width: 1_280, height: 800 } });
  await page.goto(url);
  await page.getByText('2 duplicates suppressed').waitFor();
  await page.locator('.cell.twice').nth(2).waitFor();
  await page.screenshot({ path: join(import.meta.dirname, '../../../../docs/images/payments.png') });
} finally {
  await browser.close();
  await system.close();
}
