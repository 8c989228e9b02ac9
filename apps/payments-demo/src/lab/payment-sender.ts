import { randomUUID } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';
import { clientOf } from '../system/client-key.ts';
import type { PaymentOrder } from '../system/payment.ts';
import type { PaymentSystem } from '../system/payment-system.ts';

const accounts = 100;
const streamEveryMs = 100;
/** Longer than the relay's poll interval. */
const apartMs = 60;
/** Five minutes: a stream that somebody forgot ends by itself. */
const ticksMax = 3_000;
/** The stream skips a tick while more than this are waiting for their response. */
const waitingMax = 300;
/** Payments whose sender got “unknown” and that can be asked for again. */
const pendingMax = 100;

interface Sent {
  readonly order: PaymentOrder;
  readonly key: string;
}

/** The client of the payment system whose buttons are on the page: it sends, notes the responses, and sends again. */
export class PaymentSender {
  readonly #system: Pick<PaymentSystem, 'pay' | 'resend' | 'events'>;
  readonly #onChange: () => void;
  readonly #onFailure: (error: Error) => void;
  readonly #run = randomUUID().slice(0, 8);
  #sent = 0;
  #waiting = 0;
  #last: Sent | null = null;
  #failed: Sent[] = [];
  #stream: NodeJS.Timeout | null = null;
  #ticks = 0;

  constructor(
    system: Pick<PaymentSystem, 'pay' | 'resend' | 'events'>,
    onChange: () => void,
    onFailure: (error: Error) => void,
  ) {
    this.#system = system;
    this.#onChange = onChange;
    this.#onFailure = onFailure;
  }

  /** Payments that were sent and have no response yet. */
  get waiting(): number {
    return this.#waiting;
  }

  get isStreaming(): boolean {
    return this.#stream !== null;
  }

  send(count: number): void {
    for (let sent = 0; sent < count; sent += 1) void this.#pay(this.#next());
  }

  /**
   * From different accounts, since the outbox sends one record of a key at a time, and far enough apart to be batches of their own. The
   * first is stored before the others leave: until then the partition has one batch in flight (rule C7). Resolves when all have settled.
   */
  async sendApart(count: number, onFirstStored: () => void): Promise<void> {
    await this.#payUntilSettled();
    onFirstStored();
    const others = [];
    for (let sent = 1; sent < count; sent += 1) {
      others.push(this.#payUntilSettled());
      await setTimeout(apartMs);
    }
    await Promise.all(others);
  }

  toggleStream(): void {
    if (this.#stream !== null) {
      this.stopStream();
      return;
    }
    this.#ticks = 0;
    this.#stream = setInterval(() => this.#tick(), streamEveryMs);
  }

  stopStream(): void {
    if (this.#stream !== null) clearInterval(this.#stream);
    this.#stream = null;
  }

  /** Payments without a response are asked for again, with their keys. When there are none, the last one, or a new one, is stored again. */
  sendAgain(): void {
    const failed = this.#failed.splice(0);
    for (const sent of failed) void this.#pay(sent);
    if (failed.length > 0) return;
    if (this.#last === null) {
      void this.#payUntilSettled().then(() => this.sendAgain());
      return;
    }
    const { order, key } = this.#last;
    void this.#succeeds(this.#system.resend({ client: clientOf(order), key }));
  }

  /** A payment that was handled without guards has left no key, so the guards could not recognise it if it were sent again. */
  forgetLast(): void {
    this.#last = null;
  }

  #tick(): void {
    this.#ticks += 1;
    if (this.#ticks >= ticksMax) this.stopStream();
    if (this.#waiting < waitingMax) this.send(1);
  }

  #next(): Sent {
    const number = this.#sent++;
    const from = (number * 7) % accounts;
    const order = {
      from: `account-${from}`,
      to: `account-${(from + 13) % accounts}`,
      amountMinor: 500 + ((number * 137) % 9_500),
      currency: 'EUR',
    } as const;
    return { order, key: `page-${this.#run}-${number}` };
  }

  async #payUntilSettled(): Promise<void> {
    const sent = this.#next();
    const { events } = this.#system;
    const { promise, resolve } = Promise.withResolvers<void>();
    const onSettled = ({ key }: { readonly key: string }): void => (key === sent.key ? resolve() : undefined);
    // Without an outbox, a send that has failed is never stored.
    events.on('payment-stored', onSettled).on('payment-failed', onSettled);
    if (await this.#pay(sent)) await promise;
    events.off('payment-stored', onSettled).off('payment-failed', onSettled);
  }

  async #pay(sent: Sent): Promise<boolean> {
    this.#last = sent;
    const isAccepted = await this.#succeeds(this.#system.pay(sent.order, sent.key));
    if (!isAccepted && this.#failed.length < pendingMax) this.#failed.push(sent);
    return isAccepted;
  }

  /** Whether the request succeeded. */
  async #succeeds(response: Promise<unknown>): Promise<boolean> {
    this.#waiting += 1;
    try {
      await response;
      return true;
    } catch (error) {
      this.#onFailure(error as Error);
      return false;
    } finally {
      this.#waiting -= 1;
      this.#onChange();
    }
  }
}
