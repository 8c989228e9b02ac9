import { LiveFilm } from '../live/live-film.ts';
import type { LiveControl, LiveDetails, LiveMessage } from '../live/message.ts';
import type { View } from '../stage/painting.ts';
import { countsAt } from '../stage/path.ts';
import type { Target } from '../stage/sprite.ts';
import { Stage } from '../stage/stage.ts';
import { drawScene } from './draw-scene.ts';
import { keptTogether } from './sentence.ts';
import { Sheet } from './sheet.ts';

const $ = <T extends HTMLElement>(id: string): T => document.getElementById(id) as T;

const view: View = {
  labels: 'numbers',
  slots: 5,
  notebook: true,
  details: true,
  offsets: true,
  captions: true,
  ledger: 'path',
  targets: ['broker', 'service'],
  opens: true,
};
const payAction = 'pay-one';
/** The others come with “More”: nobody reads a dozen. */
const controlsAtOnce = 6;

/** The stage for a running system. What lies behind a thing opens from it. */
export class LiveApp {
  readonly #stage = new Stage($('stage'), {
    onTouch: (target) => this.#open(target),
    onResize: () => this.#draw(),
  });
  readonly #details = new Sheet($<HTMLDialogElement>('details'));
  readonly #isStill = window.matchMedia('(prefers-reduced-motion: reduce)');
  readonly #counters = $('path').querySelectorAll('b');
  #film: LiveFilm | null = null;
  /** What is open, and continues changing. */
  #opened: string | null = null;
  /** Why something could not be done. */
  #refusal: string | null = null;

  start(): void {
    const events = new EventSource('/events');
    events.onmessage = ({ data }) => this.#receive(JSON.parse(data) as LiveMessage);
    events.onerror = () => {
      this.#film = null;
      $('say').textContent = 'The system does not respond. Connecting.';
    };
    $('pay').addEventListener('click', () => void this.#press(payAction));
    $('faults').addEventListener('click', () => this.#openControls());
    requestAnimationFrame(this.#frame);
  }

  #receive(message: LiveMessage): void {
    const nowMs = performance.now();
    if (this.#film === null || message.isWhole) this.#film = new LiveFilm(message, nowMs, this.#isStill.matches);
    else this.#film.receive(message, nowMs);
    if (this.#details.isOpen && this.#opened !== null && this.#opened in message.details) this.#fill(this.#opened);
  }

  readonly #frame = (nowMs: number): void => {
    this.#film?.advance(nowMs);
    this.#draw();
    requestAnimationFrame(this.#frame);
  };

  #draw(): void {
    if (this.#film === null) return;
    const { trace, storyMs, say } = this.#film;
    const notebook = trace.cluster[0]!.now.brokers.every((broker) => broker.notebook !== null);
    const isStill = this.#isStill.matches;
    this.#stage.show(
      drawScene({ trace, twin: null, view: { ...view, notebook, isStill }, storyMs, ...this.#stage.size }),
    );
    const { accepted, inOutbox, inKafka, recognised, skipped, booked } = countsAt(trace, storyMs);
    for (const [index, count] of [accepted, inOutbox, inKafka, recognised + skipped, booked].entries())
      show(this.#counters[index]!, String(count));
    show($('say'), keptTogether(this.#refusal ?? say));
  }

  // ---- what opens

  #open(target: Target): void {
    this.#opened = target.on === 'broker' ? `broker ${target.brokerId}` : target.on;
    this.#fill(this.#opened);
    this.#details.open();
  }

  #fill(what: string): void {
    const details = this.#film?.state.details[what];
    if (details !== undefined) this.#write(details.title, details.text, [tableOf(details)]);
  }

  #openControls(): void {
    const controls = this.#film?.state.controls.filter(({ action }) => action !== payAction) ?? [];
    const [first, others] = [controls.slice(0, controlsAtOnce), controls.slice(controlsAtOnce)];
    const more = buttonOf('More', () => more.replaceWith(...others.map((control) => this.#rowOf(control))));
    this.#opened = null;
    this.#write('Break it', '', [...first.map((control) => this.#rowOf(control)), more]);
    this.#details.open();
  }

  /** A button, and another that explains what the first one does, or why it can't now. */
  #rowOf({ action, label, expect, blocked }: LiveControl): HTMLElement {
    const row = document.createElement('div');
    row.className = 'control';
    const button = buttonOf(label, () => {
      this.#details.close();
      void this.#press(action);
    });
    button.disabled = blocked !== null;
    button.dataset.action = action;
    const about = textOf('p', keptTogether(blocked ?? expect));
    about.hidden = true;
    const ask = buttonOf('?', () => {
      about.hidden = !about.hidden;
      ask.setAttribute('aria-expanded', String(!about.hidden));
    });
    ask.classList.add('quiet');
    ask.setAttribute('aria-label', `${label}: what is that?`);
    ask.setAttribute('aria-expanded', 'false');
    row.append(button, ask, about);
    return row;
  }

  /** What becomes of it is on the stage. */
  async #press(action: string): Promise<void> {
    const response = await fetch(`/lab/${action}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: '{}',
    }).catch(() => null);
    this.#refusal = response?.ok === false ? ((await response.json()) as { message: string }).message : null;
  }

  #write(title: string, text: string, content: readonly HTMLElement[]): void {
    const head = [textOf('h2', title), ...(text === '' ? [] : [textOf('p', text)])];
    this.#details.content.replaceChildren(...head, ...content);
  }
}

function buttonOf(label: string, press: () => void): HTMLButtonElement {
  const button = document.createElement('button');
  button.type = 'button';
  button.className = 'round';
  button.textContent = label;
  button.addEventListener('click', press);
  return button;
}

function textOf(tag: string, text: string): HTMLElement {
  const element = document.createElement(tag);
  element.textContent = text;
  return element;
}

function show(element: HTMLElement, text: string): void {
  if (element.textContent !== text) element.textContent = text;
}

function tableOf({ rows }: LiveDetails): HTMLElement {
  const table = document.createElement('table');
  for (const cells of rows) {
    const row = table.insertRow();
    for (const cell of cells) row.insertCell().textContent = cell;
  }
  return table;
}
