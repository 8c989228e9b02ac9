import { expect, it } from 'vitest';
import { Visit } from './visit.testkit.ts';

const visit = new Visit();

async function counts(expected: readonly string[]): Promise<void> {
  const shown = async () => (await visit.page.locator('#path li').allTextContents()).map((text) => text.trim());
  await expect.poll(shown, { timeout: 60_000 }).toEqual(expected);
}

async function switchGuards(areOn: boolean): Promise<void> {
  // The switch is refused during an outage.
  await visit.page.locator('#guards[title^="The outbox and the keys"]').click();
  await visit.says(areOn ? 'The guards are on' : 'The guards are off');
  await visit.page.getByRole('switch', { name: 'Guards', checked: areOn }).waitFor();
}

it('with the guards off, a crash of the ledger charges twice, and a repeat also emails twice', async () => {
  await switchGuards(false);
  await visit.breaks('crash-consumer');
  await visit.says('The customer is charged again');
  const path = ['1 accepted', '0 in the outbox', '1 in Kafka', '0 duplicates suppressed'];
  await counts([...path, '2 charged 1 too many', '2 booked 1 too many', '1 emailed']);
  await visit.breaks('resend');
  await counts([...path.with(2, '2 in Kafka'), '3 charged 2 too many', '3 booked 2 too many', '2 emailed 1 too many']);
  for (const label of ['no outbox', 'skips nothing']) await visit.page.getByText(label).first().waitFor();
});

it('with the guards off, a crash of the service loses a payment', async () => {
  await visit.breaks('crash-producer');
  await visit.says('Accepted, but not in Kafka');
  await counts([
    ...['2 accepted', '0 in the outbox', '2 in Kafka 1 missing', '0 duplicates suppressed'],
    ...['3 charged 2 too many', '3 booked 2 too many', '2 emailed 1 too many'],
  ]);
});

it('with the guards on again, the same faults do no further harm', async () => {
  await switchGuards(true);
  await visit.breaks('crash-consumer');
  await visit.says('It knows the key');
  await visit.breaks('resend');
  await visit.says('Stored twice');
  await visit.breaks('crash-producer');
  await counts([
    ...['4 accepted', '0 in the outbox', '5 in Kafka 1 missing', '2 duplicates suppressed'],
    ...['5 charged 2 too many', '5 booked 2 too many', '4 emailed 1 too many'],
  ]);
});

it.each([320, 390, 768])('at %i pixels, every count and button is within the window', async (width) => {
  const { page } = visit;
  await page.setViewportSize({ width, height: 844 });
  for (const each of await page.locator('#path li, #path em, footer .round').all()) {
    const box = await each.boundingBox();
    expect(box!.x).toBeGreaterThanOrEqual(0);
    expect(box!.x + box!.width).toBeLessThanOrEqual(width);
  }
});

it.each([320, 390])(
  'at %i pixels, each badge is inside the card and covers no count, and the caption stays in sight at the ledger',
  async (width) => {
    const { page } = visit;
    await page.setViewportSize({ width, height: 664 });
    const boxesOf = (selector: string) =>
      page.locator(selector).evaluateAll((all) => all.map((each) => each.getBoundingClientRect().toJSON() as DOMRect));
    await page.locator('#path em').getByText('1 missing').waitFor();
    const [card] = await boxesOf('#path');
    const [badges, texts] = [await boxesOf('#path em'), await boxesOf('#path :is(b, span, em)')];
    for (const { left, right, top, bottom } of badges) {
      expect([left >= card!.left, right <= card!.right, bottom <= card!.bottom]).toEqual([true, true, true]);
      const covered = texts.filter(
        (text) => text.left < right && left < text.right && text.top < bottom && top < text.bottom,
      );
      expect(covered, 'only the badge itself').toHaveLength(1);
    }

    await page.evaluate(() => scrollTo(0, document.documentElement.scrollHeight));
    expect((await boxesOf('#path'))[0]!.top).toBeLessThan(0);
    expect((await boxesOf('#say'))[0]!.top).toBeGreaterThanOrEqual(0);
  },
);
