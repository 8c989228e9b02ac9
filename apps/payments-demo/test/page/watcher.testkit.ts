import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { createInterface } from 'node:readline';
import type { LiveControl, LiveMessage } from '@sendonce/explainer/live';
import { vi } from 'vitest';

const patiently = { timeout: 90_000 };

/** A visitor without a browser, who follows the page's stream of events and presses its buttons. */
export class Watcher implements Disposable {
  /** What has happened: the text of each announcement, and the type of each other event. */
  readonly news: string[] = [];
  controls: readonly LiveControl[] = [];
  readonly details: Record<string, LiveMessage['details'][string]> = {};
  readonly #url: string;
  readonly #stream: IncomingMessage;

  static async open(url: string): Promise<Watcher> {
    const [stream] = await once(get(`${url}/events`), 'response');
    return new Watcher(url, stream as IncomingMessage);
  }

  private constructor(url: string, stream: IncomingMessage) {
    this.#url = url;
    this.#stream = stream;
    createInterface({ input: stream })
      .on('line', (line) => line.startsWith('data: ') && this.#receive(JSON.parse(line.slice('data: '.length))))
      // The stream ends with an error when the server stops.
      .on('error', () => {});
  }

  #receive({ trace, controls, details }: LiveMessage): void {
    this.news.push(...trace.news.map((event) => (event.type === 'told' ? event.say : event.type)));
    this.controls = controls ?? this.controls;
    Object.assign(this.details, details);
  }

  /** Presses a button, again and again while an outage blocks it. */
  press(action: string): Promise<void> {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' };
    return this.sees(async () => {
      const response = await fetch(`${this.#url}/lab/${action}`, request);
      const body = await response.text();
      if (!response.ok) throw new Error(body);
    });
  }

  /** Waits until `expectation` no longer throws. */
  sees(expectation: () => void | Promise<void>): Promise<void> {
    return vi.waitFor(expectation, patiently);
  }

  /** The counts along the path, by their labels. */
  get counts(): Record<string, number> {
    return Object.fromEntries((this.details.path?.rows ?? []).map(([label, count]) => [label, Number(count)]));
  }

  [Symbol.dispose](): void {
    this.#stream.destroy();
  }
}
