/**
 * Runs in the page: goes to an address, looks at its film twice a second, and says what a visitor would not see, or could not read. What
 * has not changed since the last look is not looked at again.
 */
export async function visibilityProblems(address: string): Promise<string[]> {
  location.hash = address;
  while (document.body.dataset.address !== address) await new Promise((resolve) => setTimeout(resolve, 10));

  /** Shorter than any sentence stands there. */
  const everyMs = 500;
  const found = new Set<string>();
  const time = document.querySelector<HTMLInputElement>('#time')!;
  const say = document.querySelector<HTMLElement>('#say')!;
  const { innerWidth, innerHeight } = window;
  const isInside = ({ left, top, right, bottom }: DOMRect) =>
    left >= -1 && top >= -1 && right <= innerWidth + 1 && bottom <= innerHeight + 1;
  const controls = [...document.querySelectorAll('footer button, footer a')];
  const boundsOf = () => controls.map((control) => JSON.stringify(control.getBoundingClientRect()));
  const initialBounds = boundsOf();
  const seen = new Set<string>();

  for (let ms = 0; ms <= Number(time.max) + everyMs; ms += everyMs) {
    time.value = String(ms);
    time.dispatchEvent(new Event('input'));
    const sentence = say.textContent!;
    if (sentence === '') found.add('nothing is said');
    for (const [index, bounds] of boundsOf().entries())
      if (bounds !== initialBounds[index]) found.add(`moves under the finger: ${controls[index]!.id}`);
    if (/ €?\d/.test(sentence)) found.add(`a number may lose its word: ${sentence}`);
    if (sentence.split(/\s/).length > 20) found.add(`more than twenty words: ${sentence}`);
    if (say.scrollHeight > say.clientHeight + 2 || say.scrollWidth > say.clientWidth + 1)
      found.add(`cut off: ${sentence}`);
    for (const sprite of document.querySelectorAll<HTMLElement>('.sprite')) {
      const { className, textContent: text, style } = sprite;
      if (sprite.matches('.torn') || Number(style.opacity) < 0.9) continue;
      const look = `${className} ${text} ${style.cssText}`;
      if (seen.has(look)) continue;
      seen.add(look);
      const what = `${className} “${text}” with “${sentence}”`;
      const box = sprite.getBoundingClientRect();
      if (!isInside(box)) found.add(`out of sight: ${what}`);
      if (text === '') continue;
      if (Number.parseFloat(getComputedStyle(sprite).fontSize) < 14) found.add(`too small to read: ${what}`);
      const range = document.createRange();
      range.selectNodeContents(sprite);
      if (range.getBoundingClientRect().width > box.width + 1) found.add(`wider than its box: ${what}`);
    }
  }

  for (const control of controls) {
    const box = control.getBoundingClientRect();
    if (box.width > 0 && (!isInside(box) || box.width < 44 || box.height < 44))
      found.add(`out of reach: ${control.id}`);
  }
  const next = document.querySelector<HTMLElement>('#next span')!;
  if (next.scrollWidth > next.clientWidth) found.add(`cut off: ${next.textContent}`);
  if (document.documentElement.scrollHeight > innerHeight) found.add('it scrolls');
  return [...found];
}
