import type { Size } from './shapes.ts';
import type { Sprite, Target } from './sprite.ts';

interface Shown {
  readonly element: HTMLElement;
  /** What it shows now. */
  sprite: Sprite;
}

/** Differs from every sprite. */
const nothing: Sprite = { key: '', looks: '', x: Number.NaN, y: 0, w: Number.NaN, h: 0, opacity: -1, fontPx: -1 };

/** In invisibly small steps: a ring is painted anew for each of them. */
const ringOf = ({ ring = 0 }: Sprite): string => ring.toFixed(2);

/** Most things stand still: only what changed is written. */
function write(element: HTMLElement, before: Sprite, now: Sprite): void {
  const { style } = element;
  const { x, y, w, h, scale = 1, turnDeg = 0, opacity = 1 } = now;
  if (before.x !== x || before.y !== y || before.scale !== now.scale || before.turnDeg !== now.turnDeg) {
    const turn = turnDeg === 0 ? '' : ` rotate(${turnDeg.toFixed(2)}deg)`;
    const size = scale === 1 ? '' : ` scale(${scale.toFixed(3)})`;
    style.transform = `translate(${x.toFixed(2)}px,${y.toFixed(2)}px)${turn}${size}`;
  }
  if (before.w !== w || before.h !== h) {
    style.width = `${w.toFixed(1)}px`;
    style.height = `${h.toFixed(1)}px`;
  }
  if ((before.opacity ?? 1) !== opacity) style.opacity = opacity.toFixed(3);
  if (before.looks !== now.looks) element.className = `sprite ${now.looks}`;
  if (before.text !== now.text) element.textContent = now.text ?? '';
  if (before.fontPx !== now.fontPx) style.fontSize = `${now.fontPx ?? 0}px`;
  const ring = ringOf(now);
  if (ringOf(before) !== ring) style.setProperty('--ring', ring);
  if (before.badge !== now.badge && now.badge !== undefined) element.dataset.badge = now.badge;
  if (before.label !== now.label && now.label !== undefined) element.setAttribute('aria-label', now.label);
}

const flies = ({ target }: Sprite): boolean => target?.on === 'request' || target?.on === 'reply';

const sizeOf = ({ clientWidth: w, clientHeight: h }: HTMLElement): Size => ({ w, h });

export interface StageEvents {
  onTouch(target: Target): void;
  onResize(): void;
}

/** Puts sprites on the page: each is one element for as long as its key is there, and only what changed is written. */
export class Stage {
  /** Cached, since reading it makes the browser lay out the page. */
  size: Size;
  readonly #element: HTMLElement;
  readonly #shown = new Map<string, Shown>();
  readonly #events: StageEvents;
  /** Whether the pointer pressed something as it came down. */
  #isPressed = false;

  constructor(element: HTMLElement, events: StageEvents) {
    this.#element = element;
    this.#events = events;
    this.size = sizeOf(element);
    new ResizeObserver(() => {
      this.size = sizeOf(element);
      events.onResize();
    }).observe(element);
  }

  show(sprites: readonly Sprite[]): void {
    const gone = new Set(this.#shown.keys());
    for (const sprite of sprites) {
      gone.delete(sprite.key);
      this.#draw(sprite);
    }
    for (const key of gone) {
      this.#shown.get(key)!.element.remove();
      this.#shown.delete(key);
    }
  }

  #draw(sprite: Sprite): void {
    let shown = this.#shown.get(sprite.key);
    // What can be pressed is another element than what can't.
    if (shown !== undefined && (shown.sprite.target === undefined) !== (sprite.target === undefined)) {
      shown.element.remove();
      shown = undefined;
    }
    if (shown === undefined) {
      shown = { element: this.#make(sprite), sprite: nothing };
      this.#shown.set(sprite.key, shown);
      this.#element.append(shown.element);
    }
    write(shown.element, shown.sprite, sprite);
    shown.sprite = sprite;
  }

  #make(sprite: Sprite): HTMLElement {
    if (sprite.target === undefined) {
      const element = document.createElement('div');
      // The captions describe the stage.
      element.setAttribute('aria-hidden', 'true');
      return element;
    }
    const element = document.createElement('button');
    element.type = 'button';
    // What flies has flown on before the finger is lifted, so it is pressed at once. The click that follows belongs to that press,
    // whatever lies there by then.
    element.addEventListener('pointerdown', ({ button }) => {
      this.#isPressed = button === 0 && flies(sprite);
      if (this.#isPressed) this.#touch(sprite.key);
    });
    // Everything else is pressed as any button is: by mouse, finger, key or voice. Only a pointer's click has a `detail`.
    element.addEventListener('click', ({ detail }) => {
      if (detail === 0 || !this.#isPressed) this.#touch(sprite.key);
    });
    return element;
  }

  #touch(key: string): void {
    const target = this.#shown.get(key)?.sprite.target;
    if (target !== undefined) this.#events.onTouch(target);
  }
}
