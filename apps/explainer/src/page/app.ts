import type { Chapter } from '../chapters/index.ts';
import type { Scene } from '../chapters/scene.ts';
import { type Film, filmMsAt, filmMsOf, lineAt, momentAt, storyMsAt } from '../film/film.ts';
import { stillsOf } from '../film/stills.ts';
import type { Sprite, Target } from '../stage/sprite.ts';
import { Stage } from '../stage/stage.ts';
import type { Fault } from '../story/story.ts';
import { addressOf, isPausedAt, type Route, routeOf } from './address.ts';
import { Contents } from './contents.ts';
import { keptTogether } from './sentence.ts';
import { pictureOf, type Showing, showingOf } from './showing.ts';
import { TimeBar } from './time-bar.ts';

const $ = <T extends HTMLElement>(id: string): T => document.getElementById(id) as T;

/** A frame that came late does not make the film jump. */
const frameMsMax = 100;
const slow = 0.35;
/** A replay starts this long before the first fault. */
const runUpMs = 1_500;
/** Back to the sentence before, when this one has only begun. */
const justStartedMs = 700;
/** For so long after the end, a press still means the pause that the button offered before. */
const justEndedMs = 600;
/** Browsers allow a page about a hundred changes of its address in half a minute. */
const rememberEveryMs = 500;

/** The page: one film at a time, its controls, and the faults that the visitor caused. */
export class App {
  readonly #scenes: readonly Scene[];
  readonly #contents: Contents;
  readonly #stage = new Stage($('stage'), {
    onTouch: (target) => this.#break(target),
    onResize: () => this.#draw(),
  });
  readonly #say = $('say');
  readonly #time = new TimeBar($<HTMLInputElement>('time'), $('done'), (filmMs) => this.#seek(filmMs));
  readonly #isStill = window.matchMedia('(prefers-reduced-motion: reduce)');
  /** Questions that were answered. */
  readonly #guessed = new Set<string>();
  /** Where the visitor wants to be. It takes a moment until that is shown. */
  #route: Route;
  #showing: Showing | null = null;
  #filmMs = 0;
  #isPlaying = true;
  #speed = 1;
  #lastFrameMs = 0;
  /** When the film last came to its end by itself. */
  #endedMs = Number.NEGATIVE_INFINITY;
  /** The address that was last followed or written, and when. */
  #address = location.hash;
  #rememberedMs = 0;
  /** The sentence that waits for a guess. */
  #asking: number | null = null;
  #feedback: { readonly line: number; readonly word: string } | null = null;

  constructor(chapters: readonly Chapter[]) {
    this.#scenes = chapters.flatMap(({ scenes }) => scenes);
    this.#route = routeOf(location.hash, this.#scenes);
    this.#contents = new Contents($<HTMLDialogElement>('contents'), chapters);
  }

  get #film(): Film {
    return this.#showing!.film;
  }

  /** A chapter has its own. After the visitor's own faults, one guess with numbers and one without is enough. */
  get #question(): string {
    const { scene, numbers, faults } = this.#route;
    return numbers && faults.length === 0 ? scene.id : `numbers: ${numbers}`;
  }

  get #isShown(): boolean {
    return this.#showing?.route === this.#route;
  }

  async start(): Promise<void> {
    $('menu').addEventListener('click', () => this.#contents.open(this.#route, this.#film.lines));
    $('play').addEventListener('click', () => this.#toggle());
    $('back').addEventListener('click', () => this.#back());
    $('slow').addEventListener('click', () => {
      this.#speed = this.#speed === 1 ? slow : 1;
      this.#draw();
    });
    $('numbers').addEventListener('click', () => void this.#switchNumbers());
    for (const [index, id] of ['once', 'twice'].entries())
      $(id).addEventListener('click', () => this.#guess(index + 1));
    for (const id of ['play', 'back', 'next']) $(id).addEventListener('click', () => this.#remember());
    // A drag fires no `change`, since the page sets the slider's value meanwhile.
    for (const ended of ['change', 'pointerup']) $('time').addEventListener(ended, () => this.#remember());
    window.addEventListener('hashchange', () => void this.#go());
    // To a browser, a link to where one is leads nowhere. A visitor wants to see that moment again.
    document.addEventListener('click', ({ target }) => {
      if ((target as Element).closest('a')?.hash === location.hash) void this.#go();
    });
    window.addEventListener('keydown', (event) => this.#key(event));
    await this.#go();
    requestAnimationFrame(this.#frame);
  }

  /** Goes to the route in the address. */
  async #go(): Promise<void> {
    this.#address = location.hash;
    const route = routeOf(this.#address, this.#scenes);
    if (await this.#show(route)) this.#begin(filmMsOf(this.#film, route.moment), isPausedAt(this.#address));
  }

  /** The address names the moment at which the film stands: for sharing it, and for visitors who open another chapter and come back. */
  #remember(): void {
    this.#rememberedMs = this.#lastFrameMs;
    // Another address is a link that the visitor has just followed, and whose `hashchange` is still to come.
    if (!this.#isShown || location.hash !== this.#address) return;
    const address = addressOf({ ...this.#route, moment: momentAt(this.#film, this.#filmMs) }, !this.#isPlaying);
    if (address !== this.#address) history.replaceState(null, '', address);
    this.#address = location.hash;
  }

  /** False when the visitor has gone to another route meanwhile. */
  async #show(route: Route): Promise<boolean> {
    this.#route = route;
    const showing = await showingOf(route);
    if (route !== this.#route) return false;
    this.#showing = showing;
    document.body.dataset.address = addressOf(route);
    return true;
  }

  #begin(filmMs: number, isPaused = false): void {
    this.#filmMs = filmMs;
    if (this.#isStill.matches) this.#filmMs = this.#stillFrom(filmMs);
    this.#asking = null;
    this.#feedback = null;
    this.#isPlaying = !isPaused;
    this.#draw();
  }

  // ---- time

  readonly #frame = (nowMs: number): void => {
    const passedMs = Math.min(frameMsMax, nowMs - this.#lastFrameMs);
    this.#lastFrameMs = nowMs;
    const isStopped = !this.#isPlaying || this.#asking !== null || this.#isStill.matches || this.#contents.isOpen;
    if (this.#isShown && !isStopped) {
      const before = this.#filmMs;
      this.#advance(before + passedMs * this.#speed);
      if (before < this.#filmMs && this.#filmMs === this.#film.lengthMs) this.#endedMs = nowMs;
    }
    if (nowMs - this.#rememberedMs >= rememberEveryMs && !this.#contents.isOpen) this.#remember();
    requestAnimationFrame(this.#frame);
  };

  /** To a later time of the film, or to the question on the way there. */
  #advance(toMs: number): void {
    const film = this.#film;
    const fromMs = this.#filmMs;
    this.#asking = null;
    this.#filmMs = Math.min(film.lengthMs, toMs);
    for (const [line, { guess }] of film.lines.entries()) {
      if (guess === undefined || this.#guessed.has(this.#question)) continue;
      const askMs = filmMsAt(film, guess.atMs) - 1;
      if (fromMs >= askMs || askMs > this.#filmMs) continue;
      this.#filmMs = askMs;
      this.#asking = line;
    }
    this.#draw();
  }

  #stillsMs(): number[] {
    const { targets } = this.#route.scene.view;
    return stillsOf(this.#film, targets.includes('reply'));
  }

  /** The first still from a time on; the last one when there is none. */
  #stillFrom(filmMs: number): number {
    return this.#stillsMs().find((ms) => ms >= filmMs) ?? this.#film.lengthMs;
  }

  #nextStillMs(): number {
    return this.#stillFrom(this.#filmMs + 1);
  }

  #seek(filmMs: number): void {
    this.#isPlaying = false;
    this.#asking = null;
    this.#filmMs = filmMs;
    this.#draw();
  }

  #toggle(): void {
    const film = this.#film;
    const isOver = this.#filmMs >= film.lengthMs;
    // Who wanted to stop it just before its end does not want it again.
    if (isOver && this.#lastFrameMs - this.#endedMs < justEndedMs) return;
    if (this.#isStill.matches) {
      if (isOver) this.#seek(this.#stillsMs()[0]!);
      else this.#advance(this.#nextStillMs());
      return;
    }
    if (this.#asking !== null) {
      // Who does not want to guess continues without it.
      this.#isPlaying = true;
      this.#advance(this.#filmMs);
      return;
    }
    if (isOver) this.#filmMs = 0;
    this.#isPlaying = isOver || !this.#isPlaying;
    this.#draw();
  }

  /** To the beginning of this sentence, or of the one before. */
  #back(): void {
    const film = this.#film;
    if (this.#isStill.matches) {
      this.#seek(this.#stillsMs().findLast((ms) => ms < this.#filmMs - 1) ?? this.#stillsMs()[0]!);
      return;
    }
    const line = lineAt(film, this.#filmMs);
    const startMs = film.startsMs[line] ?? 0;
    this.#asking = null;
    this.#filmMs = this.#filmMs - startMs > justStartedMs ? startMs : (film.startsMs[line - 1] ?? 0);
    this.#draw();
  }

  /** To the next sentence. */
  #skip(): void {
    const film = this.#film;
    const stops = this.#isStill.matches ? this.#stillsMs() : film.startsMs;
    this.#asking = null;
    this.#filmMs = stops.find((ms) => ms > this.#filmMs + 1) ?? film.lengthMs;
    this.#draw();
  }

  #key(event: KeyboardEvent): void {
    if (event.ctrlKey || event.metaKey || event.altKey || this.#contents.isOpen) return;
    const target = event.target as HTMLElement;
    // With Caps Lock, too.
    const letter = event.key.toLowerCase();
    if (event.key === ' ' && target.tagName !== 'BUTTON') this.#toggle();
    else if (event.key === 'ArrowLeft') this.#back();
    else if (event.key === 'ArrowRight') this.#skip();
    else if (letter === 'l') this.#breakFirst(['request', 'reply']);
    else if (letter === 'k') this.#breakFirst(['broker']);
    else return;
    this.#remember();
    event.preventDefault();
  }

  // ---- faults

  #breakFirst(kinds: readonly Target['on'][]): void {
    const found = this.#picture().filter(({ target }) => target !== undefined && kinds.includes(target.on));
    const first = found.find(({ looks }) => looks.includes('leads')) ?? found[0];
    if (first?.target !== undefined) this.#break(first.target);
  }

  #break(target: Target): void {
    if (!this.#isShown) return;
    const atMs = Math.round(storyMsAt(this.#film, this.#filmMs));
    // What was broken later than now belongs to another future.
    const earlier = this.#route.faults.filter((each) => each.atMs <= atMs);
    void this.#replay({ faults: [...earlier, faultOn(target, atMs)] }, atMs);
  }

  /** The same scene with something changed, from a time of the story on. */
  async #replay(change: Partial<Route>, storyMs: number): Promise<void> {
    const route = { ...this.#route, ...change, moment: 0 };
    if (!(await this.#show(route))) return;
    this.#begin(filmMsAt(this.#film, storyMs));
    this.#remember();
  }

  /** Replays the same faults from the first one, with the numbers switched. */
  async #switchNumbers(): Promise<void> {
    const { numbers, faults } = this.#route;
    const firstMs = Math.min(...faults.map(({ atMs }) => atMs));
    const storyMs = faults.length === 0 ? storyMsAt(this.#film, this.#filmMs) : firstMs - runUpMs;
    await this.#replay({ numbers: !numbers }, Math.max(0, storyMs));
  }

  #guess(times: number): void {
    if (this.#asking === null) return;
    const isRight = this.#film.lines[this.#asking]!.guess!.times === times;
    this.#feedback = { line: this.#asking + 1, word: isRight ? 'Right!' : 'No.' };
    this.#guessed.add(this.#question);
    this.#isPlaying = true;
    this.#advance(this.#isStill.matches ? this.#nextStillMs() : this.#filmMs + 2);
  }

  // ---- drawing

  #picture(): Sprite[] {
    return pictureOf(this.#showing!, this.#filmMs, this.#stage.size);
  }

  #sentence(): string {
    if (this.#asking !== null) return 'Your guess: the customer pays …';
    const index = lineAt(this.#film, this.#filmMs);
    const say = this.#film.lines[index]?.say ?? '';
    return this.#feedback?.line === index ? `${this.#feedback.word} ${say}` : say;
  }

  #draw(): void {
    if (this.#showing === null) return;
    const { film, route } = this.#showing;
    const { scene, numbers } = route;
    this.#stage.show(this.#picture());
    const say = keptTogether(this.#sentence());
    if (this.#say.textContent !== say) this.#say.textContent = say;
    const isOver = this.#filmMs >= film.lengthMs;
    const isPlaying = this.#isPlaying && !isOver && this.#asking === null && !this.#isStill.matches;
    this.#time.show(film, this.#filmMs, isPlaying);
    const next = this.#scenes[(this.#scenes.indexOf(scene) + 1) % this.#scenes.length]!;
    write(document.body.dataset, {
      playing: String(isPlaying),
      over: String(isOver),
      slow: String(this.#speed < 1),
      switch: String(scene.hasSwitch ?? false),
      asking: String(this.#asking !== null),
      aim: film.lines[lineAt(film, this.#filmMs)]?.aim ?? '',
    });
    writeAttributes($('numbers'), { 'aria-checked': String(numbers) });
    writeAttributes($('slow'), { 'aria-pressed': String(this.#speed < 1) });
    writeAttributes($('play'), { 'aria-label': isPlaying ? 'Pause' : isOver ? 'Again' : 'Play' });
    writeAttributes($('next'), {
      href: `#${next.id}`,
      'aria-label': `Next: ${next.title}`,
    });
    const title = $('next').firstElementChild!;
    if (title.textContent !== next.title) title.textContent = next.title;
  }
}

function faultOn(target: Target, atMs: number): Fault {
  if ('nth' in target) return { what: target.on === 'request' ? 'lose-request' : 'lose-reply', nth: target.nth, atMs };
  if (target.on === 'broker') return { what: 'kill-broker', brokerId: target.brokerId, atMs };
  return { what: 'restart-service', atMs };
}

/** Only what changed: this is called for every frame. */
function write(data: DOMStringMap, values: Readonly<Record<string, string>>): void {
  for (const [name, value] of Object.entries(values)) if (data[name] !== value) data[name] = value;
}

function writeAttributes(element: HTMLElement, values: Readonly<Record<string, string>>): void {
  for (const [name, value] of Object.entries(values)) {
    if (element.getAttribute(name) !== value) element.setAttribute(name, value);
  }
}
