import type {
  Assignment,
  GroupScriptPlayer,
  GroupStep,
  HeartbeatFields,
  Joining,
} from '../../src/group/group-scripts.testkit.ts';

/** What a script is about. */
export interface Theme {
  readonly name: string;
  /** Members of KIP-848, with the names of their instances where they are static. Two with one name fight for it. */
  readonly members: Readonly<Record<string, string | null>>;
  /** Members of the classic protocol, in the same way. */
  readonly classic: Readonly<Record<string, string | null>>;
  /** Subscriptions to choose from. */
  readonly topics: readonly (readonly string[])[];
  readonly regexes?: readonly string[];
  readonly assignor?: 'range';
  /** Whether a topic comes and goes. */
  readonly changesTopics?: true;
}

const dynamic = { M: null, N: null, O: null };

export const themes: readonly Theme[] = [
  { name: 'one topic, dealt evenly', members: dynamic, classic: {}, topics: [['t']] },
  {
    name: 'several topics, dealt by range',
    members: dynamic,
    classic: {},
    topics: [['t'], ['t', 'u'], ['u']],
    assignor: 'range',
  },
  { name: 'static members', members: { M: 'one', N: 'two', O: 'one' }, classic: {}, topics: [['t']] },
  {
    name: 'topics by pattern',
    members: dynamic,
    classic: {},
    topics: [['t']],
    regexes: ['t', '[tu]', '(', ''],
    assignor: 'range',
  },
  {
    name: 'a topic that comes and goes',
    members: dynamic,
    classic: {},
    topics: [['t', 'v']],
    assignor: 'range',
    changesTopics: true,
  },
  {
    name: 'upgrade and downgrade',
    // Brokers name classic members at random, and range deals by name: these come behind any such one.
    members: { '~M': null, '~N': null },
    classic: { a: null },
    topics: [['t']],
    assignor: 'range',
  },
  {
    name: 'upgrade and downgrade with static members',
    members: { M: 'one', N: 'two' },
    classic: { a: 'one', b: 'three' },
    topics: [['t']],
    assignor: 'range',
  },
  {
    name: 'static members of a classic group',
    members: {},
    classic: { a: 'one', b: 'two', c: 'one' },
    topics: [['t']],
  },
];

/** What a member last received. */
interface Known {
  epoch: number;
  previousEpoch: number;
  owned: Assignment;
  isIn: boolean;
}

const stepCount = 30;
const timeoutMs = 45_000;
const rebalanceInProgress = 27;
const out = { isIn: false, epoch: 0, owned: {} };

/** Invents a script while it plays it: most steps are what a client would do next, some are what none should. */
export class RandomScript {
  readonly steps: (readonly [...GroupStep, response: unknown])[] = [];
  readonly #theme: Theme;
  readonly #player: GroupScriptPlayer;
  readonly #random: () => number;
  readonly #known = new Map<string, Known>();
  /** Instances that the group knows as classic members. */
  readonly #classicInstances = new Set<string>();
  /** Classic members that have to join again before the group continues. */
  #mustJoin = false;

  constructor(theme: Theme, player: GroupScriptPlayer, random: () => number) {
    this.#theme = theme;
    this.#player = player;
    this.#random = random;
    for (const member of [...Object.keys(theme.members), ...Object.keys(theme.classic)]) {
      this.#known.set(member, { epoch: 0, previousEpoch: 0, owned: {}, isIn: false });
    }
  }

  async run(): Promise<void> {
    const { members, classic, changesTopics } = this.#theme;
    while (this.steps.length < stepCount) {
      if (this.#mustJoin) await this.#joinTogether([]);
      else
        await this.#oneOf([
          [Object.keys(members).length > 0 ? 60 : 0, () => this.#step(this.#pick(Object.keys(members)))],
          [Object.keys(classic).length > 0 ? 50 : 0, () => this.#classicStep(this.#pick(Object.keys(classic)))],
          [changesTopics ? 10 : 0, () => this.#changeTopic()],
          [6, () => this.#play(['describe', []])],
          [3, () => this.#play(['state', []])],
          [3, () => this.#play(['offsets', this.#pick([[null, -1], ...this.#identities()])])],
          [2, () => this.#play(['deleteGroup', []])],
          [2, () => this.#play(['deleteOffsets', [0, 1]])],
        ]);
    }
    if (changesTopics) await this.#player.play(['deleteTopic', ['v']]);
  }

  // ---- members of KIP-848

  async #step(member: string): Promise<void> {
    const { isIn, epoch, previousEpoch, owned } = this.#known.get(member)!;
    const instance = this.#theme.members[member];
    const say = (fields: HeartbeatFields) => () =>
      this.#heartbeat(member, { ...(instance && { instance }), ...fields });
    await this.#oneOf([
      [isIn ? 2 : 200, say(this.#joining(member))],
      [40, say({ epoch, owned })],
      [10, say({ epoch })],
      [8, say({ ...this.#joining(member), epoch, owned })],
      [4, say({ epoch: previousEpoch, owned })],
      [2, say({ epoch: epoch + 1 })],
      [1, say({ epoch: this.#pick([-3, 0]) })],
      [5, say({ epoch: instance ? this.#pick([-1, -2]) : -1 })],
      [8, () => this.#commit(member, this.#pick([epoch, epoch, previousEpoch, epoch + 1, -1]))],
    ]);
  }

  #joining(member: string): HeartbeatFields {
    const { members, topics, regexes, assignor } = this.#theme;
    const instance = members[member];
    const byPattern = regexes !== undefined && this.#random() < 0.6;
    return {
      epoch: 0,
      timeoutMs,
      owned: {},
      ...(byPattern ? { regex: this.#pick(regexes) } : { topics: this.#pick(topics) }),
      ...(instance && { instance }),
      ...(assignor && { assignor }),
    };
  }

  async #heartbeat(member: string, fields: HeartbeatFields): Promise<void> {
    const response = (await this.#play(['heartbeat', [member, fields]])) as {
      error: number;
      epoch: number;
      assignment?: Assignment;
    };
    const known = this.#known.get(member)!;
    const wasUpgraded = this.#isClassic;
    if (response.error !== 0) {
      // Fenced, or unknown: it has to rejoin from epoch 0.
      if (fields.epoch === known.epoch) Object.assign(known, out);
      return;
    }
    if (response.epoch !== known.epoch) known.previousEpoch = known.epoch;
    known.epoch = Math.max(0, response.epoch);
    known.isIn = response.epoch >= 0;
    known.owned = known.isIn ? (response.assignment ?? known.owned) : {};
    if (!known.isIn && !wasUpgraded && this.#isClassic) this.#mustJoin = this.#classicIn.length > 0;
  }

  // ---- members of the classic protocol

  async #classicStep(member: string): Promise<void> {
    const { isIn, epoch } = this.#known.get(member)!;
    const instance = this.#theme.classic[member];
    // Who replaces a static member does not disturb the others.
    const isReplacement = instance && this.#classicInstances.has(instance);
    if (!isIn) await (this.#isClassic && !isReplacement ? this.#joinTogether([member]) : this.#joinAlone(member));
    else
      await this.#oneOf([
        [isReplacement ? 8 : 0, () => this.#joinAlone(member, true)],
        [50, () => this.#beat(member, epoch)],
        [4, () => this.#beat(member, epoch + 1)],
        [8, () => this.#sync([member])],
        [8, () => this.#commit(member, this.#pick([epoch, epoch, epoch - 1]))],
        [8, () => this.#quit(member)],
      ]);
  }

  async #beat(member: string, generation: number): Promise<void> {
    const known = this.#known.get(member)!;
    const response = (await this.#play(['beat', [member, generation]])) as { error: number };
    if (response.error === rebalanceInProgress)
      await (this.#isClassic ? this.#joinTogether([]) : this.#joinAlone(member));
    else if (response.error !== 0 && generation === known.epoch) Object.assign(known, out);
  }

  async #quit(member: string): Promise<void> {
    const response = (await this.#play(['quit', [member]])) as { error: number };
    if (response.error === 0) this.#classicInstances.delete(this.#theme.classic[member] ?? '');
    Object.assign(this.#known.get(member)!, out);
    this.#mustJoin = this.#isClassic && this.#classicIn.length > 0;
  }

  /** A classic group waits until all of its members have joined again. */
  async #joinTogether(newcomers: readonly string[]): Promise<void> {
    const together = [...newcomers, ...this.#classicIn];
    await this.#join(together);
    await this.#sync(together);
    this.#mustJoin = false;
  }

  /** In a group of KIP-848 the coordinator assigns the partitions, and nobody waits for others. */
  async #joinAlone(member: string, hasRestarted = false): Promise<void> {
    await this.#join([member], hasRestarted);
    await this.#sync([member]);
  }

  async #join(members: readonly string[], hasRestarted = false): Promise<void> {
    const joining: Joining[] = members.map((member) => {
      const { owned } = this.#known.get(member)!;
      const instance = this.#theme.classic[member];
      return {
        member,
        topics: ['t'],
        ...(instance && { instance }),
        ...(hasRestarted && { hasRestarted }),
        ...(Object.keys(owned).length > 0 && { owned }),
      };
    });
    const responses = (await this.#play(['join', joining])) as { member: string; error: number; generation: number }[];
    for (const { member, error, generation } of responses) {
      Object.assign(this.#known.get(member)!, { isIn: error === 0, epoch: Math.max(0, generation) });
      const instance = this.#theme.classic[member];
      if (error === 0 && instance) this.#classicInstances.add(instance);
    }
  }

  async #sync(members: readonly string[]): Promise<void> {
    const responses = (await this.#play(['sync', members])) as { member: string; assignment?: Assignment }[];
    for (const { member, assignment = {} } of responses) this.#known.get(member)!.owned = assignment;
  }

  get #classicIn(): string[] {
    return Object.keys(this.#theme.classic).filter((member) => this.#known.get(member)!.isIn);
  }

  get #isClassic(): boolean {
    return !Object.keys(this.#theme.members).some((member) => this.#known.get(member)!.isIn);
  }

  // ---- the rest

  async #commit(member: string, epoch: number): Promise<void> {
    const [partition, offset] = [Math.floor(this.#random() * 3), Math.floor(this.#random() * 100)];
    const usual = [member, epoch, partition, offset] as const;
    await this.#play(['commit', this.#random() < 0.1 ? [...usual, 8] : usual]);
  }

  #hasTopic = false;

  async #changeTopic(): Promise<void> {
    await this.#play(this.#hasTopic ? ['deleteTopic', ['v']] : ['createTopic', ['v', 3]]);
    this.#hasTopic = !this.#hasTopic;
  }

  #identities(): [string, number][] {
    return [...this.#known].map(([member, { epoch }]) => [member, epoch]);
  }

  async #play(step: GroupStep): Promise<unknown> {
    const response = await this.#player.play(step);
    this.steps.push([...step, response]);
    return response;
  }

  /** Each as often as its weight says. */
  async #oneOf(choices: readonly (readonly [weight: number, act: () => Promise<unknown>])[]): Promise<void> {
    const drawn = this.#random() * choices.reduce((sum, [weight]) => sum + weight, 0);
    let passed = 0;
    const [, act] = choices.find(([weight]) => {
      passed += weight;
      return passed > drawn;
    })!;
    await act();
  }

  #pick<T>(from: readonly T[]): T {
    return from[Math.floor(this.#random() * from.length)]!;
  }
}
