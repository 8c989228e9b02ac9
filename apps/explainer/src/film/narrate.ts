import type { HandledEvent, StoredBatch, Trace, TraceEvent } from '../story/trace.ts';
import { brokerName, numbersOf } from '../story/words.ts';
import type { Line } from './film.ts';

/** Of two captions that come too close together, the one with more weight stays. */
interface Caption {
  readonly say: string;
  readonly weight: number;
  readonly guess?: NonNullable<Line['guess']>;
}

/** Sentences that come closer than that are too many. */
const apartMsAtLeast = 450;

class Narrator {
  readonly #trace: Trace;

  constructor(trace: Trace) {
    this.#trace = trace;
  }

  /** What the broker has in its log after it has handled a batch. */
  #logAfter({ atMs, brokerId }: HandledEvent): readonly StoredBatch[] {
    return this.#trace.cluster.findLast((each) => each.atMs <= atMs + 1)?.now.brokers[brokerId - 1]?.log ?? [];
  }

  /** How often the payment has been stored by then. */
  #timesStored(handled: HandledEvent): number {
    return this.#logAfter(handled).filter(({ payments }) => payments.includes(handled.batch.payments[0]!)).length;
  }

  #isRepeat(handled: HandledEvent): boolean {
    const { verdict: result } = handled;
    return (
      result.kind === 'stored' && this.#logAfter(handled).some((each) => each.offset === result.offset && each.isRepeat)
    );
  }

  /** Another broker has stored the batch, and this one has a copy. */
  #isOfAnotherLeader({ batch, brokerId }: HandledEvent): boolean {
    return this.#trace.news.some(
      (each) =>
        each.type === 'judged' &&
        each.verdict.kind === 'stored' &&
        each.batch.payments[0] === batch.payments[0] &&
        each.brokerId !== brokerId,
    );
  }

  #isRetry(nth: number): boolean {
    return this.#trace.news.some((event) => event.type === 'sent' && event.nth === nth && event.attempt > 1);
  }

  /** Once or twice? With any other count, the visitor is not asked. */
  #guess(nth: number): Pick<Caption, 'guess'> {
    const handled = this.#trace.news.find((each): each is HandledEvent => each.type === 'judged' && each.nth === nth);
    const times = handled === undefined ? 0 : this.#timesStored(handled);
    return handled !== undefined && (times === 1 || times === 2) ? { guess: { atMs: handled.atMs, times } } : {};
  }

  captionOf(event: TraceEvent): Caption | null {
    switch (event.type) {
      case 'lost':
        return event.kind === 'reply'
          ? { say: 'The acknowledgement is lost. Was the payment stored? The service can’t know.', weight: 3 }
          : { say: 'The payment is lost on its way. The service waits for an acknowledgement.', weight: 3 };
      case 'sent':
        if (event.attempt === 1) return null;
        return {
          say: 'No acknowledgement. So the service sends the same payment again.',
          weight: 3,
          ...this.#guess(event.nth),
        };
      case 'judged': {
        const { verdict: result } = event;
        const number = numbersOf(event.batch);
        if (result.kind === 'recognised')
          return {
            say: `The ${this.#isOfAnotherLeader(event) ? 'new leader' : 'broker'} knows sequence number ${number}, and does not store it again: paid once.`,
            weight: 6,
          };
        if (result.kind === 'refused' && result.expects !== null)
          return { say: `Sequence number ${number} must wait: ${result.expects} is missing.`, weight: 4 };
        if (this.#isRepeat(event)) {
          // A ledger that knows the payment's key takes it once, whatever is stored.
          if (!this.#trace.news.some(({ type }) => type === 'taken-twice')) return null;
          const times = this.#timesStored(event);
          const often = ['twice', 'three times', 'four times'][times - 2] ?? 'again and again';
          const why =
            event.batch.first === null
              ? `Stored again: nobody can tell. The customer pays ${often}.`
              : `After a restart it counts anew. The broker can’t recognise the payment: paid ${often}.`;
          return { say: why, weight: 6 };
        }
        if (result.kind !== 'stored' || !this.#isRetry(event.nth)) return null;
        if (result.mayBeRepeat) return { say: 'Now it is acknowledged: stored, and paid once.', weight: 4 };
        return { say: 'This time it arrived. It is stored, and paid once.', weight: 4 };
      }
      case 'settled':
        return null;
      case 'broker-died':
        return { say: `${brokerName(event.brokerId)} is dead.`, weight: 4 };
      case 'leader-elected':
        return { say: `${brokerName(event.brokerId)} becomes the leader. It has a copy of every payment.`, weight: 5 };
      case 'broker-back':
        return { say: `${brokerName(event.brokerId)} is back, and copies what it missed.`, weight: 1 };
      case 'service-died':
        return { say: 'The service is gone, and with it all it knew.', weight: 4 };
      case 'service-started':
        // The first start needs no caption.
        if (!this.#trace.news.some(({ type, atMs }) => type === 'service-died' && atMs <= event.atMs)) return null;
        return { say: 'It starts again, and sends whatever was not acknowledged.', weight: 4 };
      case 'told':
        return { say: event.say, weight: 5 };
      default:
        return null;
    }
  }
}

/** Captions for the events from `fromMs` on. */
export function narrate(trace: Trace, fromMs: number): Line[] {
  const narrator = new Narrator(trace);
  const lines: (Line & { readonly weight: number })[] = [];
  for (const event of trace.news) {
    const caption = event.atMs < fromMs ? null : narrator.captionOf(event);
    if (caption === null) continue;
    const last = lines.at(-1);
    if (last !== undefined && event.atMs - last.atMs < apartMsAtLeast) {
      if (last.weight >= caption.weight) continue;
      lines.pop();
    }
    lines.push({ atMs: event.atMs, ...caption });
  }
  return lines;
}
