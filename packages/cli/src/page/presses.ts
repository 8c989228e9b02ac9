/**
 * Drops each press of a button that the user has not aimed at it. The page changes under the pointer: a question opens, or a row leaves and
 * the next one takes its place. So the second click of a double click would confirm the question, run the next row's event, or send twice.
 * Disabling a button while its request runs does not help, since the request ends between the two clicks.
 *
 * The events are stopped before any handler sees them, so every button is covered. One that changes nothing, and that users press in quick
 * succession, opts out with `data-repeatable`.
 */

/** A little longer than a double click, and than the time that it takes to notice a change. */
const settleMs = 700;
/** Two taps of a finger are this far apart at most. */
const nearPx = 32;

interface Point {
  readonly clientX: number;
  readonly clientY: number;
}

/** What happened to a button. `point` is `null` for the keyboard. */
interface Moment {
  readonly button: Element | null;
  readonly point: Point | null;
  readonly atMs: number;
}

const guardedAt = (target: EventTarget | null): Element | null =>
  target instanceof Element ? target.closest('button:not([data-repeatable])') : null;

/** Whether `now` follows `earlier` so closely that the user cannot have seen what became of that. */
function follows(now: Moment, earlier: Moment | null): boolean {
  if (earlier === null || Math.abs(now.atMs - earlier.atMs) >= settleMs) return false;
  const [a, b] = [now.point, earlier.point];
  return a && b ? Math.hypot(a.clientX - b.clientX, a.clientY - b.clientY) <= nearPx : now.button === earlier.button;
}

function stop(event: Event): void {
  event.preventDefault();
  event.stopImmediatePropagation();
}

export function guardPresses(): void {
  let pointer: Point | null = null;
  let hovered: Element | null = null;
  let lastPress: Moment | null = null;
  /** When a change of the page last put a button under the pointer. */
  let lastArrival: Moment | null = null;

  const look = (): void => {
    hovered = pointer && guardedAt(document.elementFromPoint(pointer.clientX, pointer.clientY));
  };
  const follow = (event: PointerEvent): void => {
    pointer = event;
    look();
    // The user has aimed anew.
    if (hovered !== lastArrival?.button) lastArrival = null;
  };
  new MutationObserver(() => {
    const before = hovered;
    look();
    if (hovered !== null && hovered !== before) lastArrival = { button: hovered, point: pointer, atMs: Date.now() };
  }).observe(document.body, { subtree: true, childList: true, characterData: true, attributes: true });

  const judge = (event: MouseEvent): void => {
    // `detail` counts the clicks by the system's own limit, which may be longer than ours. It is 0 for the keyboard.
    const press = { button: guardedAt(event.target), point: event.detail === 0 ? null : event, atMs: Date.now() };
    const isStray =
      event.detail > 1 || follows(press, lastPress) || (press.point !== null && follows(press, lastArrival));
    if (press.button !== null && isStray) stop(event);
    else if (event.type === 'click') lastPress = press;
  };
  // A held Enter presses the focused button, or submits a form, again and again.
  const judgeKey = (event: KeyboardEvent): void => {
    if (event.key === 'Enter' && event.repeat && !(event.target instanceof HTMLTextAreaElement)) stop(event);
  };

  addEventListener('pointermove', follow, true);
  addEventListener('pointerdown', follow, true);
  addEventListener('scroll', look, true);
  // A stray press must not give its button the focus either, or Enter would confirm.
  addEventListener('mousedown', judge, true);
  addEventListener('click', judge, true);
  addEventListener('keydown', judgeKey, true);
}
