import type { News, StoredBatch, Trace } from '../story/trace.ts';
import { brokerName, numbersOf } from '../story/words.ts';
import type { Line } from './film.ts';

/** What a sentence is worth when another wants its place: the more surprising one stays. */
interface Told {
  readonly say: string;
  readonly weight: number;
  readonly guess?: NonNullable<Line['guess']>;
}

/** Sentences that come closer than that are too many. */
const apartMsAtLeast = 450;

type Judged = News & { readonly type: 'judged' };

class Narrator {
  readonly #trace: Trace;

  constructor(trace: Trace) {
    this.#trace = trace;
  }

  /** What the broker has in its log when it has judged a batch. */
  #logAfter({ atMs, brokerId }: Judged): readonly StoredBatch[] {
    return this.#trace.cluster.findLast((each) => each.atMs <= atMs + 1)?.now.brokers[brokerId - 1]?.log ?? [];
  }

  /** How often the payment has been stored by then. */
  #timesStored(judged: Judged): number {
    return this.#logAfter(judged).filter(({ payments }) => payments.includes(judged.batch.payments[0]!)).length;
  }

  #isRepeat(judged: Judged): boolean {
    const { verdict } = judged;
    return (
      verdict.kind === 'stored' &&
      this.#logAfter(judged).some((each) => each.offset === verdict.offset && each.isRepeat)
    );
  }

  /** Another broker has stored the batch, and this one has a copy. */
  #isOfAnotherLeader({ batch, brokerId }: Judged): boolean {
    return this.#trace.news.some(
      (each) =>
        each.type === 'judged' &&
        each.verdict.kind === 'stored' &&
        each.batch.payments[0] === batch.payments[0] &&
        each.brokerId !== brokerId,
    );
  }

  #isRetry(nth: number): boolean {
    return this.#trace.news.some((news) => news.type === 'sent' && news.nth === nth && news.attempt > 1);
  }

  /** Once or twice? Where the answer is another, nobody is asked. */
  #guess(nth: number): Pick<Told, 'guess'> {
    const judged = this.#trace.news.find((each): each is Judged => each.type === 'judged' && each.nth === nth);
    const times = judged === undefined ? 0 : this.#timesStored(judged);
    return judged !== undefined && (times === 1 || times === 2) ? { guess: { atMs: judged.atMs, times } } : {};
  }

  tell(news: News): Told | null {
    switch (news.type) {
      case 'lost':
        return news.kind === 'reply'
          ? { say: 'The reply is lost. Was the payment stored? The service can’t know.', weight: 3 }
          : { say: 'The payment is lost on its way. The service waits for an answer.', weight: 3 };
      case 'sent':
        if (news.attempt === 1) return null;
        return {
          say: 'No answer. So the service sends the same payment again.',
          weight: 3,
          ...this.#guess(news.nth),
        };
      case 'judged': {
        const { verdict } = news;
        const number = numbersOf(news.batch);
        if (verdict.kind === 'recognised')
          return {
            say: `The ${this.#isOfAnotherLeader(news) ? 'new leader' : 'broker'} knows number ${number}. It does not store it a second time: paid once.`,
            weight: 6,
          };
        if (verdict.kind === 'refused' && verdict.expects !== null)
          return { say: `Number ${number} must wait: ${verdict.expects} is missing.`, weight: 4 };
        if (this.#isRepeat(news)) {
          // A ledger that knows the payment's key takes it once, whatever is stored.
          if (!this.#trace.news.some(({ type }) => type === 'taken-twice')) return null;
          const times = this.#timesStored(news);
          const often = ['twice', 'three times', 'four times'][times - 2] ?? 'again and again';
          const why =
            news.batch.first === null
              ? `Stored again: nobody can tell. The customer pays ${often}.`
              : `After a restart it counts anew. The broker can’t recognise the payment: paid ${often}.`;
          return { say: why, weight: 6 };
        }
        if (verdict.kind !== 'stored' || !this.#isRetry(news.nth)) return null;
        if (verdict.mayBeRepeat) return { say: 'Now there is an answer: stored, and paid once.', weight: 4 };
        return { say: 'This time it arrived. It is stored, and paid once.', weight: 4 };
      }
      case 'settled':
        return null;
      case 'broker-died':
        return { say: `${brokerName(news.brokerId)} is dead.`, weight: 4 };
      case 'leader-elected':
        return { say: `${brokerName(news.brokerId)} takes the crown. It has a copy of every payment.`, weight: 5 };
      case 'broker-back':
        return { say: `${brokerName(news.brokerId)} is back, and copies what it missed.`, weight: 1 };
      case 'service-died':
        return { say: 'The service is gone, and with it all it knew.', weight: 4 };
      case 'service-started':
        // The first time there is nothing to tell.
        if (!this.#trace.news.some(({ type, atMs }) => type === 'service-died' && atMs <= news.atMs)) return null;
        return { say: 'It starts again, and sends whatever it has no answer for.', weight: 4 };
      case 'told':
        return { say: news.say, weight: 5 };
      default:
        return null;
    }
  }
}

/** Tells what happens from `fromMs` on, as it happens. */
export function narrate(trace: Trace, fromMs: number): Line[] {
  const narrator = new Narrator(trace);
  const lines: (Line & { readonly weight: number })[] = [];
  for (const news of trace.news) {
    const told = news.atMs < fromMs ? null : narrator.tell(news);
    if (told === null) continue;
    const last = lines.at(-1);
    if (last !== undefined && news.atMs - last.atMs < apartMsAtLeast) {
      if (last.weight >= told.weight) continue;
      lines.pop();
    }
    lines.push({ atMs: news.atMs, ...told });
  }
  return lines;
}
