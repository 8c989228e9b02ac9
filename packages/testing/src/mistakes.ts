/** Decides what counts as a mistake in a service, and keeps mistakes until `idle()` reports them. */
import type { ConsumeOptions, Consumer } from '@sendonce/client';
import type { Watcher } from '@sendonce/client/internal';
import { SendonceError, withResolvers } from '@sendonce/kafka-protocol/common';

/**
 * The findings that show a handler's write outside its transaction. A `late` one comes after the handler has returned, and with `own-lock`
 * and `own-connection` it waits for the handler itself. A write that is intended, such as a log's, is exempt in `outside()`.
 */
const escapes: readonly Parameters<Watcher['onFinding']>[0][] = [
  'escaped',
  'other-pool',
  'late',
  'own-lock',
  'own-connection',
];
const maxShown = 5;

interface Member {
  readonly consumer: Consumer;
  readonly options: ConsumeOptions;
  readonly site: string | null;
}

export class Mistakes {
  readonly #messages = new Set<string>();
  #first = withResolvers<void>();

  /** Resolves when there is a mistake to report. */
  get first(): Promise<void> {
    return this.#first.promise;
  }

  /** Returns the watcher for one client. */
  watcher(): Watcher {
    const members: Member[] = [];
    return {
      onFinding: (kind, describe) => {
        if (escapes.includes(kind)) this.#note(describe());
      },
      onOmitted: (message) => this.#note(message),
      onConsumer: (consumer, options, site) => {
        const member = { consumer, options, site: site() };
        const running = members.filter((each) => !each.consumer.health().state.startsWith('clos'));
        for (const message of running.flatMap((earlier) => splitGroup(earlier, member) ?? [])) this.#note(message);
        members.push(member);
      },
    };
  }

  /** Throws the mistakes that were not yet reported, if there are any. */
  report(options: ErrorOptions): void {
    if (this.#messages.size === 0) return;
    const lines = [...this.#messages].slice(0, maxShown);
    if (this.#messages.size > maxShown) lines.push(`And ${this.#messages.size - maxShown} more.`);
    this.#messages.clear();
    this.#first = withResolvers();
    throw new SendonceError(lines.join('\n'), { code: 'MISTAKE_FOUND', ...options });
  }

  #note(message: string): void {
    this.#messages.add(message);
    this.#first.resolve();
  }
}

/** Describes the mistake if two members of a group share a topic but not a handler. */
function splitGroup(earlier: Member, later: Member): string | null {
  const { groupId } = later.options;
  if (earlier.options.groupId !== groupId || haveSameHandler(earlier, later)) return null;
  const topic = topicsOf(later).flatMap((own) => topicsOf(earlier).flatMap((other) => common(own, other) ?? []))[0];
  if (topic === undefined) return null;
  const places = earlier.site && later.site ? `, at ${earlier.site} and at ${later.site}` : '';
  return `Two consume calls of one client read topic ${topic} in group "${groupId}", with different handlers${places}. Kafka divides a topic's partitions among a group's members, so each event reaches only one of the handlers. Give each handler its own groupId, or call both from one handler. For more members of the group, pass the same function.`;
}

/**
 * A service that is started twice creates its handler twice, so the same code from the same line counts as the same handler.
 *
 * @limit Test bed: The bed does not report two handlers that share a group and a topic if one line of code wraps both in the same function,
 * and passes them to `consume`. In such code, derive each `groupId` from the handler's name.
 */
function haveSameHandler(earlier: Member, later: Member): boolean {
  const [a, b] = [earlier, later].map(({ options }) => options.handle ?? options.handleBatch);
  return a === b || (earlier.site === later.site && a?.name === b?.name && String(a) === String(b));
}

function topicsOf({ options }: Member): (string | RegExp)[] {
  const entries = [options.topics].flat() as (string | RegExp)[];
  return entries.flatMap<string | RegExp>((each) =>
    typeof each === 'string' ? each.split(',').map((name) => name.trim()) : [each],
  );
}

/** Names a topic that both entries certainly select. Two different patterns may have none in common. */
function common(a: string | RegExp, b: string | RegExp): string | null {
  if (typeof a === 'string') return (typeof b === 'string' ? a === b : a.search(b) >= 0) ? `"${a}"` : null;
  if (typeof b === 'string') return common(b, a);
  return String(a) === String(b) ? String(a) : null;
}
