import { join } from 'node:path';
import { openFromDisk } from './page.testkit.ts';

// `npm run screenshots -w scripts`: retakes the pictures of the page in docs/images. Each shows what the text beside it says, or the script fails.

const images = join(import.meta.dirname, '../../../docs/images');

await using built = await openFromDisk();

await using laptop = await built.open('#break-it?kill-broker=1@1650', {
  viewport: { width: 1_280, height: 720 },
  deviceScaleFactor: 1.5,
});
await laptop.stopWith('.tag', 900);
await laptop.says(/The new leader knows sequence number\s3/);
await laptop.page.screenshot({ path: join(images, 'leader-dies.png') });

await using phone = await built.open('', { viewport: { width: 390, height: 844 }, deviceScaleFactor: 2 });
await phone.stopWith('.tag', 500);
await phone.says('With one, the broker spots the duplicate');
await phone.shows(phone.page.locator('.wrong').filter({ hasText: '€40 taken' }));
await phone.page.screenshot({ path: join(images, 'phone.png') });
