import type { GroupWatch } from '../groups/group-watch.ts';
import { fail } from '../model/option-values.ts';

const checkEveryMs = 5_000;
/** KafkaJS does not notify a handler that its consumer has stopped, so checks end this many after the last message. */
const checksAfterMessage = 12;
const checksPerWarning = 12;

/** What KafkaJS calls its handlers with as `this`. A function that wraps the adapter hides it. */
interface Runner {
  readonly running?: unknown;
  readonly consumerGroup?: { readonly groupId?: unknown };
}

export interface GroupChecker {
  /** `null` if groups are not checked. */
  watch(groupId: string): GroupWatch | null;
  warn(error: Error): void;
}

/** Runs a {@link GroupWatch} for each consumer that an adapter gets messages from. */
export class GroupChecks {
  readonly #checker: GroupChecker;
  readonly #groupId: string | undefined;
  readonly #groups = new Map<string, Group>();

  constructor(checker: GroupChecker, groupId: string | undefined) {
    if (groupId !== undefined && (typeof groupId !== 'string' || groupId === '')) {
      fail('groupId', "must be the consumer's group ID");
    }
    this.#checker = checker;
    this.#groupId = groupId;
  }

  /** Notes a message. `caller` is the handler's `this`. */
  received(caller: unknown, topic: string): void {
    const runner = caller as Runner | undefined;
    const groupId = this.#groupId ?? runner?.consumerGroup?.groupId;
    if (typeof groupId !== 'string') return;
    const group = this.#groups.get(groupId) ?? this.#start(groupId);
    group.topics.add(topic);
    group.runner = runner;
    group.checksLeft = checksAfterMessage;
  }

  #start(groupId: string): Group {
    const group: Group = { topics: new Set(), runner: undefined, checksLeft: 0 };
    this.#groups.set(groupId, group);
    const watch = this.#checker.watch(groupId);
    if (watch !== null) void this.#run(groupId, group, watch);
    return group;
  }

  async #run(groupId: string, group: Group, watch: GroupWatch): Promise<void> {
    for (let sharedChecks = 0; ; ) {
      await new Promise((resolve) => setTimeout(resolve, checkEveryMs).unref());
      if (group.runner?.running === false || group.checksLeft-- === 0) break;
      const error = await watch.check([...group.topics]);
      if (error === null) sharedChecks = 0;
      else if (sharedChecks++ % checksPerWarning === 0) this.#checker.warn(error);
    }
    this.#groups.delete(groupId);
    watch.close();
  }
}

interface Group {
  readonly topics: Set<string>;
  runner: Runner | undefined;
  checksLeft: number;
}
