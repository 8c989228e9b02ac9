import type { GroupWatch } from '@sendonce/foundation';
import { fail } from '../model/option-values.ts';

const checkEveryMs = 5_000;
/**
 * How many more times the check for a shared namespace runs after a group's last message. Each check announces in the store that the group
 * is running. KafkaJS does not notify a handler that its consumer has stopped, so without this limit a stopped group could be announced for
 * ever.
 */
const checksAfterMessage = 12;
const checksPerWarning = 12;

/**
 * KafkaJS's internal runner, which it passes to a handler as `this`. The adapter does not receive it if the application wraps the adapter
 * in another function.
 */
interface Runner {
  readonly running?: unknown;
  readonly consumerGroup?: { readonly groupId?: unknown };
}

export interface GroupChecker {
  /** Starts watching for other groups in the namespace. Returns `null` if `allowSharedNamespace` has turned the check off. */
  watch(groupId: string): GroupWatch | null;
  warn(error: Error): void;
}

/**
 * Checks periodically for a shared namespace, with one {@link GroupWatch} for each consumer group from which an adapter receives messages.
 */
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

  /** Records that a message of `topic` has arrived, which starts or prolongs the checks for its group. `caller` is the handler's `this`. */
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
    for (let sharedChecks = 0; ;) {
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
