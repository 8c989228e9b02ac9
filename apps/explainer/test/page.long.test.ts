import { join } from 'node:path';
import type { Locator } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { bundle, sentBytes } from '../build.ts';
import { addresses } from '../src/page/addresses.testkit.ts';
import { sizes } from '../src/page/sizes.testkit.ts';
import { type BuiltPage, openFromDisk, type ShownPage } from './page.testkit.ts';
import { playAll } from './play-entry.ts';

/** There is least room for words. The other sizes are in `sizes.long.test.ts`. */
const phoneSize = { width: 390, height: 844 };

let built: BuiltPage;
let desk: ShownPage;
let phone: ShownPage;

beforeAll(async () => {
  built = await openFromDisk();
  desk = await built.open('');
  phone = await built.open('', { viewport: phoneSize, hasTouch: true, isMobile: true });
});
afterAll(() => built?.[Symbol.asyncDispose]());
afterEach(() => expect(built.takeProblems()).toEqual([]));

describe('on a phone', () => {
  it.each(addresses)('%s: everything is in sight and can be read, in every moment', async (address) => {
    expect(await built.visibilityProblemsOf(address, phoneSize)).toEqual([]);
  });
});

describe('a visitor', () => {
  it.each<[string, () => ShownPage, (wanted: Locator) => Promise<void>]>([
    ['the mouse', () => desk, (wanted) => wanted.click()],
    ['a finger', () => phone, (wanted) => wanted.tap()],
    ['a key', () => desk, (wanted) => wanted.press('Enter')],
    ['voice', () => desk, (wanted) => wanted.evaluate((element: HTMLElement) => element.click())],
  ])('breaks everything with %s, one thing at a time', async (_, on, press) => {
    const shown = on();
    await shown.goTo('#lab');
    const broken: string[] = [];
    for (const [looks, fault] of [
      ['button.reply', 'lose-reply=1'],
      ['button.letter', 'lose-request=2'],
      ['button.leads', 'kill-broker=1'],
      ['button.service', 'restart-service=0'],
    ] as const) {
      const wanted = shown.page.locator(looks);
      await shown.shows(wanted);
      await press(wanted);
      broken.push(fault);
      await shown.hasBroken(...broken);
    }
  });

  it('breaks nothing with the mouse’s other button', async () => {
    await desk.goTo('#lab');
    await desk.stopWith('button.reply');
    for (const looks of ['button.reply', 'button.leads']) await desk.page.locator(looks).click({ button: 'right' });
    await desk.page.locator('button.service').click();
    await desk.hasBroken('restart-service=0');
  });

  it('loses a reply next to the broker with a slow finger, and the broker lives', async () => {
    await phone.goTo('#lab');
    await phone.stopWith('button.reply', 0);
    const { page } = phone;
    const reply = (await page.locator('button.reply').boundingBox())!;
    const broker = (await page.locator('button.leads').boundingBox())!;
    const point = { x: reply.x + reply.width / 2, y: broker.y + 4 };
    const finger = await page.context().newCDPSession(page);
    const isLifted = page.evaluate(() => new Promise((resolve) => addEventListener('click', resolve, { once: true })));
    await finger.send('Input.dispatchTouchEvent', { type: 'touchStart', touchPoints: [point] });
    await phone.hasBroken('lose-reply=1');
    await finger.send('Input.dispatchTouchEvent', { type: 'touchEnd', touchPoints: [] });
    await isLifted;
    await phone.says('The acknowledgement is lost');
    await phone.hasBroken('lose-reply=1');
  });

  it('guesses what becomes of a lost reply, and sees the payment taken once', async () => {
    await desk.goTo('#break-it');
    const { page } = desk;
    const controls = page.locator('footer');
    const before = await controls.ariaSnapshot();
    await desk.stopWith('button.reply');
    await page.locator('button.reply').click();
    await desk.says('The acknowledgement is lost');
    await desk.shows(page.locator('#once'));
    // The question replaces no button.
    const namesOf = (snapshot: string) =>
      snapshot.match(/(?:button|switch|link) "[^"]+"/g)?.filter((name) => !/Play|Pause/.test(name));
    expect(namesOf(await controls.ariaSnapshot())).toEqual(namesOf(before));
    await page.locator('#once').click();
    await desk.says(/^Right! The broker knows sequence number\s3/);
    expect(await page.locator('.money.wrong').count()).toBe(0);
  });

  it('sees that the film waits for the guess, and continues without one', async () => {
    await desk.goTo('#break-it?lose-reply=1@1800');
    const { page } = desk;
    await desk.shows(page.locator('#once'));
    await page.getByRole('button', { name: 'Play', exact: true }).click();
    await desk.says(/^The broker knows sequence number\s3/);
  });

  it('after missing every green tick is still asked to tap one, and nothing else is marked', async () => {
    await desk.goTo('#break-it');
    const { page } = desk;
    await desk.stopAt(1e9);
    await desk.says('tap it');
    expect(await page.locator('body').getAttribute('data-aim')).toBe('reply');
    await desk.stopWith('button.letter', 0);
    const outline = await page.locator('button.letter').evaluate((element) => getComputedStyle(element).outlineStyle);
    expect(outline).toBe('none');
  });

  it('turns the numbers off, and sees the same faults replayed from the first, with another outcome', async () => {
    await desk.goTo('#break-it/9?lose-reply=1@1800&kill-broker=1@9000');
    const { page } = desk;
    await page.locator('#numbers').click();
    await desk.says('The acknowledgement is lost');
    await desk.shows(page.locator('#once'));
    await page.locator('#once').click();
    await desk.says(/^No\. Stored again/);
    await desk.shows(page.locator('.soft').filter({ hasText: 'too much' }));
    // And can send that to somebody else.
    expect(await desk.address()).toMatch(/#break-it\/[\d.]+\?numbers=off&lose-reply=1@1800&kill-broker=1@9000$/);
  });

  it('continues to another chapter, and the browser’s back button restores their faults and moment', async () => {
    const own = '#break-it?lose-reply=1@1800';
    await desk.goTo(own);
    const { page } = desk;
    await desk.says('The acknowledgement is lost');
    await page.locator('#next').click();
    await page.waitForURL(/#notebook$/);
    await page.goBack();
    await desk.says('The acknowledgement is lost');
    await desk.hasBroken('lose-reply=1');
  });

  it('gets the address of the moment on pausing, stepping or seeking, without a new history entry', async () => {
    await desk.goTo('#lost-reply');
    const { page } = desk;
    const entries = await page.evaluate(() => history.length);
    await desk.says('Its acknowledgement is lost.');
    await page.locator('#play').click();
    expect(await desk.address()).toMatch(/#lost-reply\/2(\.\d+)?\?paused$/);
    await page.keyboard.press('ArrowRight');
    expect(await desk.address()).toMatch(/#lost-reply\/3\?paused$/);
    await page.locator('#time').fill('0');
    expect(await desk.address()).toMatch(/#lost-reply\?paused$/);
    expect(await page.evaluate(() => history.length)).toBe(entries);
  });

  it('shares an address while paused, and it opens paused, until Play is pressed', async () => {
    await desk.goTo('#lost-reply');
    const { page } = desk;
    await desk.says('Its acknowledgement is lost.');
    await page.locator('#play').click();
    await desk.goTo(await desk.address());
    await page.clock.runFor(3_000);
    expect(await page.locator('#say').textContent()).toBe('Its acknowledgement is lost.');
    await page.getByRole('button', { name: 'Play', exact: true }).click();
    await desk.says('So the service sends it again.');
    expect(await desk.address()).not.toContain('paused');
  });

  it.each<[string, (shown: ShownPage) => Promise<void>]>([
    ['playing', ({ page }) => page.clock.runFor(9_000)],
    [
      'dragging the slider',
      async ({ page }) => {
        const { x, y, width, height } = (await page.locator('#time').boundingBox())!;
        await page.mouse.move(x + 5, y + height / 2);
        await page.mouse.down();
        await page.mouse.move(x + width * 0.6, y + height / 2, { steps: 3 });
        await page.mouse.up();
        await page.clock.runFor(1_000);
      },
    ],
    [
      'a fault',
      async (shown) => {
        await shown.stopAt(12_000);
        await shown.page.locator('button.leads').click();
        await shown.hasBroken('kill-broker=1');
      },
    ],
  ])('can share the address after %s, and it opens that moment', async (_, act) => {
    const filmMs = async (): Promise<number> => {
      await desk.page.locator('#time').focus();
      return Number(await desk.page.locator('#time').inputValue());
    };
    await desk.goTo('#break-it');
    await act(desk);
    const [address, sharedMs] = [await desk.address(), await filmMs()];
    expect(sharedMs).toBeGreaterThan(5_000);
    await desk.goTo(address);
    expect(Math.abs((await filmMs()) - sharedMs)).toBeLessThan(1_000);
  });

  it.each([
    ['l', 'k'],
    ['L', 'K'],
  ])('loses what flies with %s and kills the leader with %s, with Caps Lock or without', async (lose, kill) => {
    await desk.goTo('#lab');
    await desk.stopWith('button.reply');
    await desk.page.keyboard.press(lose);
    await desk.hasBroken('lose-reply=1');
    await desk.page.keyboard.press(kill);
    await desk.hasBroken('lose-reply=1', 'kill-broker=1');
  });

  it('is asked “once or twice?” by a chapter, too, also after a guess elsewhere', async () => {
    const { page } = desk;
    await desk.goTo('#restart');
    for (const [guess, feedback] of [
      ['#twice', /^Right! For the broker this is somebody new/],
      ['#twice', /^No\. It is stored twice\. But the ledger knows the key/],
    ] as const) {
      await desk.shows(page.locator(guess));
      await page.locator(guess).click();
      await desk.says(feedback);
      await page.locator('#next').click();
    }
  });

  it('reads the story in words, and goes to any moment of it, twice if need be', async () => {
    await desk.goTo('');
    const { page } = desk;
    for (const _ of ['once', 'twice']) {
      await page.locator('#menu').click();
      await page.getByRole('link', { name: 'Its acknowledgement is lost.' }).click();
      await desk.says('Its acknowledgement is lost.');
      await desk.says('So the service sends it again.');
    }
    expect(await desk.address()).toMatch(/#lost-reply\/[23](\.\d+)?$/);
  });

  it('reads the captions of a fault they caused, and jumps to one', async () => {
    await phone.goTo('#break-it?numbers=off&lose-reply=1@1800');
    const { page } = phone;
    await page.locator('#menu').tap();
    await page.getByRole('link', { name: 'Stored again' }).tap();
    await phone.says('Stored again');
    // The address follows the film, which plays on.
    expect(await phone.address()).toMatch(/#break-it\/3(\.\d+)?\?numbers=off&lose-reply=1@1800$/);
  });

  it('closes the chapters by their button, and the film continues', async () => {
    await phone.goTo('');
    const { page } = phone;
    await page.locator('#menu').tap();
    await page.getByRole('dialog').getByRole('button', { name: 'Close' }).tap();
    await phone.says('The broker stores the payment');
  });

  it('goes from sentence to sentence with the arrow keys, on the slider as anywhere', async () => {
    await desk.goTo('');
    const { page } = desk;
    const said = () => page.locator('#say').textContent();
    const first = await said();
    await page.locator('#time').focus();
    await page.keyboard.press('ArrowRight');
    expect(await said()).toContain('The broker stores the payment');
    await page.keyboard.press('ArrowLeft');
    expect(await said()).toBe(first);
  });

  it('does not restart the film by pressing pause just after its end', async () => {
    await desk.goTo('#break-it');
    const { page } = desk;
    await desk.stopAt(1e9);
    await desk.stopAt(Number(await page.locator('#time').inputValue()) - 200);
    // In the same moment in which the button changes.
    await page.evaluate(() => {
      const play = document.querySelector<HTMLElement>('#play')!;
      new MutationObserver(() => {
        if (document.body.dataset.over === 'true') play.click();
      }).observe(document.body, { attributeFilter: ['data-over'] });
      play.click();
    });
    await desk.shows(page.locator('[data-over="true"]'));
    await page.clock.runFor(100);
    expect(await page.locator('body').getAttribute('data-over')).toBe('true');
  });

  it('with reduced motion goes from still to still, breaks what stands there, and is asked as well', async () => {
    const { page } = desk;
    await page.emulateMedia({ reducedMotion: 'reduce' });
    await desk.goTo('');
    const seen: (string | null)[] = [];
    const advance = async (until: () => Promise<boolean>) => {
      for (let step = 0; step < 20 && !(await until()); step += 1) {
        seen.push(await page.locator('#say').textContent());
        await page.locator('#play').click();
      }
    };
    await advance(async () => (await page.locator('body').getAttribute('data-over')) === 'true');
    expect(new Set(seen).size).toBe(5);
    await desk.goTo('#break-it');
    await advance(() => page.locator('button.reply').isVisible());
    await page.locator('button.reply').click();
    await advance(() => page.locator('#once').isVisible());
    await page.locator('#once').click();
    await desk.says(/^Right! The broker knows sequence number\s3/);
    await page.emulateMedia({ reducedMotion: null });
  });
});

describe('the page', () => {
  it.each(sizes)(
    'leaves $stage.w by $stage.h for the stage in a window of $window.width by $window.height',
    async ({ window, stage }) => {
      await using shown = await built.open('', { viewport: window });
      const { width, height } = (await shown.page.locator('#stage').boundingBox())!;
      // What other tests draw without a browser is what one sees.
      expect({ w: Math.round(width), h: Math.round(height) }).toEqual(stage);
    },
  );

  it('is one file of less than 160 kB, compressed as web servers do', () => {
    expect(sentBytes(built.html)).toBeLessThan(160_000);
  });

  it('runs in a frame of another page', async () => {
    await desk.page.goto(new URL('course.html', built.url).href);
    await desk.page.frameLocator('iframe').locator('button.leads').waitFor();
  });

  it('has a ring around what waits, which runs down', async () => {
    await desk.goTo('');
    const ringAt = async (filmMs: number) => {
      await desk.stopAt(filmMs);
      const chip = desk.page.locator('.chip').first();
      const image = await chip.evaluate((element) => getComputedStyle(element, '::after').backgroundImage);
      return Number(/([\d.]+)deg/.exec(image)?.[1]);
    };
    const [early, late] = [await ringAt(3_000), await ringAt(5_000)];
    expect(late).toBeGreaterThan(0);
    expect(early).toBeGreaterThan(late);
  });

  it('draws the same picture for the same moment', async () => {
    const take = async () => {
      await desk.goTo('#break-it?kill-broker=1@2000');
      await desk.stopAt(6_000);
      return await desk.page.screenshot();
    };
    expect((await take()).equals(await take())).toBe(true);
  });

  it('does in the browser what the code does in Node, to the last event', async () => {
    const { page } = desk;
    await page.addScriptTag({ content: await bundle(join(import.meta.dirname, 'play-entry.ts')) });
    const inBrowser = await page.evaluate(() => {
      // What the bundle's script declares.
      const { explainer } = globalThis as unknown as { explainer: { playAll: typeof playAll } };
      return explainer.playAll();
    });
    expect(inBrowser).toEqual(JSON.parse(JSON.stringify(await playAll())));
  });
});
