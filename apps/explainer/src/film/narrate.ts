import { at } from '../stage/timeline.ts';
import type { HandledEvent, StoredBatch, Trace, TraceEvent } from '../story/trace.ts';
import { brokerName, numbersOf } from '../story/words.ts';
import type { Line } from './film.ts';

/** Of two captions that come too close together, the one with more weight stays. An essential one always stays. */
interface Caption extends Pick<Line, 'say' | 'isEssential' | 'isResult'> {
  readonly weight: number;
  /** How often it says that the payment is taken. */
  readonly answer?: 1 | 2;
}

const essential = (say: string, weight: number): Caption => ({ say, weight, isEssential: true });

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

  /** The visitor is asked “once or twice?” before a retry arrives, if its caption gives the true count. */
  #answer(handled: HandledEvent, times: 1 | 2): Pick<Caption, 'answer'> {
    return this.#isRetry(handled.nth) && this.#timesStored(handled) === times ? { answer: times } : {};
  }

  /** Whether the same happens to another broker at about that time. */
  #isOneOfSeveral(event: TraceEvent): boolean {
    return this.#trace.news.some(
      (each) => each !== event && each.type === event.type && Math.abs(each.atMs - event.atMs) < apartMsAtLeast,
    );
  }

  captionOf(event: TraceEvent): Caption | null {
    switch (event.type) {
      case 'lost':
        return event.kind === 'reply'
          ? essential('The acknowledgement is lost. Was the payment stored? The service can’t know.', 3)
          : essential('The payment is lost on its way. The service waits for an acknowledgement.', 3);
      case 'sent':
        if (event.attempt === 1) return null;
        return { say: 'No acknowledgement. So the service sends the same payment again.', weight: 3 };
      case 'judged': {
        const { verdict: result } = event;
        const number = numbersOf(event.batch);
        if (result.kind === 'recognised')
          return {
            say: `The ${this.#isOfAnotherLeader(event) ? 'new leader' : 'broker'} knows sequence number ${number}, and does not store it again: paid once.`,
            weight: 6,
            isResult: true,
            ...this.#answer(event, 1),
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
          return { say: why, weight: 6, isResult: true, ...this.#answer(event, 2) };
        }
        if (result.kind !== 'stored' || !this.#isRetry(event.nth)) return null;
        const say = result.mayBeRepeat
          ? 'Now it is acknowledged: stored, and paid once.'
          : 'This time it arrived. It is stored, and paid once.';
        return { say, weight: 4, isResult: true, ...this.#answer(event, 1) };
      }
      case 'settled':
        return null;
      case 'broker-died':
        return essential(`${brokerName(event.brokerId)} is dead.`, 4);
      case 'broker-froze':
        return this.#isOneOfSeveral(event)
          ? essential('The brokers are frozen: they take requests, and respond to none.', 4)
          : essential(`${brokerName(event.brokerId)} is frozen: it takes requests, and responds to none.`, 4);
      case 'broker-woke':
        return this.#isOneOfSeveral(event)
          ? essential('The brokers wake up, and work through what waited.', 1)
          : essential(`${brokerName(event.brokerId)} wakes up, and works through what waited.`, 1);
      case 'leader-elected':
        return { say: `${brokerName(event.brokerId)} becomes the leader. It has a copy of every payment.`, weight: 5 };
      case 'broker-back':
        return { say: `${brokerName(event.brokerId)} is back, and copies what it missed.`, weight: 1 };
      case 'service-died':
        return essential('The service is gone, and with it all it knew.', 4);
      case 'service-started':
        // The first start needs no caption.
        if (!this.#trace.news.some(({ type, atMs }) => type === 'service-died' && atMs <= event.atMs)) return null;
        if (at(this.#trace.path ?? [], event.atMs)?.hasGuards === false)
          return { say: 'It starts again, and has no outbox to send from.', weight: 4 };
        return { say: 'It starts again, and sends whatever was not acknowledged.', weight: 4 };
      case 'told':
        return essential(event.say, 5);
      default:
        return null;
    }
  }
}

/** An answer gives way only to another answer. */
const givesWay = ({ isEssential, answer }: Caption, other: Caption): boolean =>
  !isEssential && (answer === undefined || other.answer !== undefined);

/** Captions for the events from `fromMs` on, each at a time of its own. */
export function narrate(trace: Trace, fromMs: number): Line[] {
  const narrator = new Narrator(trace);
  const lines: (Line & Caption)[] = [];
  for (const event of trace.news) {
    const caption = event.atMs < fromMs ? null : narrator.captionOf(event);
    if (caption === null) continue;
    const near = lines.filter(({ atMs }) => event.atMs - atMs < apartMsAtLeast);
    if (near.some(({ say }) => say === caption.say)) continue;
    const last = near.at(-1);
    if (last !== undefined) {
      if (last.weight >= caption.weight && givesWay(caption, last)) continue;
      if (last.weight < caption.weight && givesWay(last, caption)) lines.pop();
    }
    lines.push({ atMs: Math.max(event.atMs, (lines.at(-1)?.atMs ?? -1) + 1), ...caption });
  }
  // The question belongs to whichever caption comes directly before its answer.
  return lines.map((line, index) => {
    const next = lines[index + 1];
    return next?.answer === undefined ? line : { ...line, guess: { atMs: next.atMs, times: next.answer } };
  });
}
