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
const guardsAction = 'guards';
/** A refusal stands in for the captions for so long. */
const refusalMs = 3_000;
const noResponse = 'The system does not respond.';
/** Switching the guards takes longest, since real consumers must join their groups again. */
const pressMsMax = 20_000;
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
  readonly #harms = $('path').querySelectorAll('em');
  /** For each row of the sheet of controls, how it follows its control. */
  readonly #rows = new Map<string, (control: LiveControl) => void>();
  #film: LiveFilm | null = null;
  /** What is open, and continues changing. */
  #opened: string | null = null;
  /** Why something could not be done. */
  #refusal: { readonly say: string; readonly untilMs: number } | null = null;

  start(): void {
    const events = new EventSource('/events');
    events.onmessage = ({ data }) => this.#receive(JSON.parse(data) as LiveMessage);
    events.onerror = () => {
      this.#film = null;
      $('say').textContent = `${noResponse} Connecting.`;
    };
    $('pay').addEventListener('click', () => void this.#press(payAction));
    $('guards').addEventListener('click', () => void this.#press(guardsAction));
    $('faults').addEventListener('click', () => this.#openControls());
    requestAnimationFrame(this.#frame);
  }

  #receive(message: LiveMessage): void {
    const nowMs = performance.now();
    if (this.#film === null || message.isWhole) this.#film = new LiveFilm(message, nowMs, this.#isStill.matches);
    else this.#film.receive(message, nowMs);
    if (this.#details.isOpen && this.#opened !== null && this.#opened in message.details) this.#fill(this.#opened);
    for (const control of message.controls ?? []) {
      this.#rows.get(control.action)?.(control);
      if (control.action !== guardsAction) continue;
      $('guards').setAttribute('aria-checked', String(control.isOn));
      $('guards').title = control.blocked ?? control.expect;
    }
  }

  readonly #frame = (nowMs: number): void => {
    // The film waits behind a refusal, so that no caption is missed.
    if (this.#refusal === null) this.#film?.advance(nowMs);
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
    this.#showCounts(countsAt(trace, storyMs));
    if (this.#refusal !== null && performance.now() > this.#refusal.untilMs) this.#refusal = null;
    show($('say'), keptTogether(this.#refusal?.say ?? say));
  }

  #showCounts(counts: ReturnType<typeof countsAt>): void {
    const { accepted, inOutbox, inKafka, recognised, skipped, charged, booked, emailed } = counts;
    const steps = [accepted, inOutbox, inKafka, recognised + skipped, charged, booked, emailed];
    for (const [index, count] of steps.entries()) show(this.#counters[index]!, String(count));
    const { missing, extraCharges, extraBookings, extraEmails } = counts;
    for (const [index, count] of [missing, extraCharges, extraBookings, extraEmails].entries())
      show(this.#harms[index]!, count === 0 ? '' : `${count} ${index === 0 ? 'missing' : 'too many'}`);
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
    const controls = this.#film?.state.controls.filter(({ action }) => ![payAction, guardsAction].includes(action));
    const rows = (controls ?? []).map((control) => this.#rowOf(control));
    const more = buttonOf('More', () => more.replaceWith(...rows.slice(controlsAtOnce)));
    this.#opened = null;
    this.#write('Break it', '', [...rows.slice(0, controlsAtOnce), more]);
    this.#details.open();
  }

  /** A button, and another that explains what the first one does, or why it can't now. */
  #rowOf(control: LiveControl): HTMLElement {
    const { action } = control;
    const row = document.createElement('div');
    row.className = 'control';
    const button = buttonOf('', () => {
      this.#details.close();
      void this.#press(action);
    });
    button.dataset.action = action;
    const about = textOf('p', '');
    about.hidden = true;
    const ask = buttonOf('?', () => {
      about.hidden = !about.hidden;
      ask.setAttribute('aria-expanded', String(!about.hidden));
    });
    ask.classList.add('quiet');
    ask.setAttribute('aria-expanded', 'false');
    const follow = ({ label, expect, blocked }: LiveControl): void => {
      show(button, label);
      button.disabled = blocked !== null;
      show(about, keptTogether(blocked ?? expect));
      ask.setAttribute('aria-label', `${label}: what is that?`);
    };
    follow(control);
    this.#rows.set(action, follow);
    row.append(button, ask, about);
    return row;
  }

  /** What becomes of it is on the stage. */
  async #press(action: string): Promise<void> {
    const say = await refusalOf(action).catch(() => noResponse);
    this.#refusal = say === null ? null : { say, untilMs: performance.now() + refusalMs };
  }

  #write(title: string, text: string, content: readonly HTMLElement[]): void {
    const head = [textOf('h2', title), ...(text === '' ? [] : [textOf('p', text)])];
    this.#details.content.replaceChildren(...head, ...content);
  }
}

/** Presses a control. Resolves with why the system refuses, or with null. */
async function refusalOf(action: string): Promise<string | null> {
  const response = await fetch(`/lab/${action}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: '{}',
    signal: AbortSignal.timeout(pressMsMax),
  });
  if (response.ok) return null;
  return ((await response.json()) as { message?: string }).message ?? 'That did not work.';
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
