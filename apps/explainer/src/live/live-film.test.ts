import { createProducer } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { beforeAll, describe, expect, it } from 'vitest';
import type { Flight } from '../story/trace.ts';
import { LiveTrace, LiveUpdates, liveLatencyMs, wholeOf } from './index.ts';
import { crowdedCaption, idleCaption, LiveFilm } from './live-film.ts';

const requestTimeoutMs = 1_200;
const messageEveryMs = 150;
const frameMs = 50;

/** What a visitor has before them in one frame. */
interface Frame {
  readonly atMs: number;
  readonly storyMs: number;
  readonly say: string;
  readonly flying: readonly Flight[];
  readonly taken: number;
}

/** A running system, and a page that is sent what it does, both on virtual time. */
async function startLive({ isStill = false, framesPerSecond = 1_000 / frameMs } = {}) {
  const runtime = createSimulatedRuntime({ seed: 1, ties: 'fifo' });
  const cluster = createMemoryCluster({
    runtime,
    brokers: 3,
    topics: { payments: { firstOffset: 900 } },
    latencyMs: liveLatencyMs,
    replicationDelayMs: liveLatencyMs / 3,
    electionDelayMs: 200,
    sessionTimeoutMs: 1_300,
  });
  const live = new LiveTrace({ cluster, brokers: 3, requestTimeoutMs, runtime });
  const options = { transport: cluster.transport(), runtime, requestTimeoutMs, lingerMs: 0, hooks: live.hooks };
  const producer = await runtime.runUntilSettled(createProducer(options));
  const state = () => ({ trace: live.trace(), controls: [], details: {} });
  const updates = new LiveUpdates();
  const film = new LiveFilm(wholeOf(state()), runtime.monotonicMs(), isStill);
  const messageBytes: number[] = [];
  const frames: Frame[] = [];
  let paid = 0;
  const pay = (): void =>
    void producer.enqueue({ topic: 'payments', value: `payment ${++paid}` }, (error) => {
      if (error === null) live.paymentApplied(20);
    });
  let nextFrameMs = runtime.monotonicMs();
  const look = (): void => {
    nextFrameMs += 1_000 / framesPerSecond;
    film.advance(runtime.monotonicMs());
    const { trace, storyMs, say } = film;
    const flying = trace.flights.filter(
      ({ leavesMs, arrivesMs, breaksMs }) => leavesMs <= storyMs && storyMs < (breaksMs ?? arrivesMs),
    );
    const taken = trace.ledger.findLast(({ atMs }) => atMs <= storyMs)?.now.taken ?? 0;
    frames.push({ atMs: runtime.monotonicMs(), storyMs, say, flying, taken });
  };
  return {
    cluster,
    announce: (say: string) => live.announce(say),
    film,
    frames,
    messageBytes,
    state,
    /** Lets time pass, with so many payments a second, and gives what was to be seen. `isBusy`: the system finds no time for messages. */
    async watch(durationMs: number, paymentsPerSecond = 0, isBusy = false): Promise<readonly Frame[]> {
      const first = frames.length;
      for (let ms = frameMs; ms <= durationMs; ms += frameMs) {
        if (paymentsPerSecond > 0 && ms % (1_000 / paymentsPerSecond) === 0) pay();
        await runtime.run({ untilMs: runtime.monotonicMs() + frameMs });
        if (ms % messageEveryMs === 0 && !isBusy) {
          const message = JSON.stringify(updates.next(state()));
          messageBytes.push(message.length);
          film.receive(JSON.parse(message), runtime.monotonicMs());
        }
        if (runtime.monotonicMs() >= nextFrameMs) look();
      }
      return frames.slice(first);
    },
    pay,
  };
}

const sentences = (frames: readonly Frame[]): string[] =>
  frames.map(({ say }) => say).filter((say, index, all) => say !== all[index - 1]);

const kindsSeen = (frames: readonly Frame[], number: number): string[] => [
  ...new Set(
    frames.flatMap(({ flying }) =>
      flying.filter(({ batch }) => batch.first === number).map(({ kind, attempt }) => `${kind} ${attempt}`),
    ),
  ),
];

describe('a stream of ten payments a second', () => {
  let live: Awaited<ReturnType<typeof startLive>>;
  let frames: readonly Frame[];
  beforeAll(async () => {
    live = await startLive();
    frames = await live.watch(12_000, 10);
  });

  it('is sent in small messages, however long it runs', () => {
    expect(Math.max(...live.messageBytes)).toBeLessThan(12_000);
    expect(JSON.stringify(wholeOf(live.state())).length).toBeLessThan(12_000);
  });

  it('is shown smoothly: messages in flight are never sped up, and the money is never far behind', () => {
    for (const [index, { storyMs, flying, taken }] of frames.entries()) {
      const before = frames[index - 1];
      if (before === undefined) continue;
      if (before.flying.some(({ nth }) => flying.some((each) => each.nth === nth)))
        expect(storyMs - before.storyMs).toBeLessThanOrEqual(frameMs + 0.001);
      expect(index * frameMs - (taken / 20) * 100, `payments that are not shown after ${index} frames`).toBeLessThan(
        3_000,
      );
    }
  });

  it('has some payments that one can follow there and back, and says so', () => {
    const followed = new Set(frames.flatMap(({ flying }) => flying.map(({ batch }) => batch.first!)));
    expect(followed.size).toBeGreaterThanOrEqual(4);
    expect(followed.size).toBeLessThan(12);
    for (const number of [...followed].slice(0, -1))
      expect(kindsSeen(frames, number)).toEqual(['request 1', 'reply 1']);
    expect(sentences(frames)).toEqual([idleCaption, crowdedCaption]);
  });

  it('shows and describes what happens to one of them', async () => {
    live.cluster.faults.loseReply({ topic: 'payments' });
    const after = await live.watch(11_000, 10);
    const again = after.flatMap(({ flying }) => flying).find(({ attempt }) => attempt === 2)!;
    expect(kindsSeen(after, again.batch.first!)).toEqual(['request 1', 'reply 1', 'request 2', 'reply 2']);
    expect(sentences(after)).toEqual([
      crowdedCaption,
      'The acknowledgement is lost. Was the payment stored? The service can’t know.',
      'No acknowledgement. So the service sends the same payment again.',
      `The broker knows sequence number ${again.batch.first}, and does not store it again: paid once.`,
    ]);
  });
});

describe('a few payments', () => {
  it('are all shown, the first one at once after a long silence', async () => {
    const live = await startLive();
    await live.watch(60_000);
    live.pay();
    const first = await live.watch(500);
    expect(first.at(-1)!.flying).toMatchObject([{ kind: 'request', batch: { first: 0 } }]);
    for (let more = 0; more < 2; more += 1) {
      live.pay();
      await live.watch(400);
    }
    await live.watch(6_000);
    for (const number of [0, 1, 2]) expect(kindsSeen(live.frames, number)).toEqual(['request 1', 'reply 1']);
    expect(live.film.say).toBe(idleCaption);
  });

  it('are shown also when the system was too busy to report them at once', async () => {
    const live = await startLive();
    live.pay();
    await live.watch(900, 0, true);
    await live.watch(3_000);
    expect(kindsSeen(live.frames, 0)).toEqual(['request 1', 'reply 1']);
  });
});

describe('the captions of faults', () => {
  /** A system whose producer is connected to the leader, broker A. */
  async function connected(framesPerSecond?: number) {
    const live = await startLive({ framesPerSecond });
    live.pay();
    await live.watch(4_000);
    return live;
  }

  it('say that the leader is frozen, who takes over, and that it wakes up', async () => {
    const live = await connected();
    live.cluster.broker(1).pause();
    await live.watch(4_000);
    live.cluster.broker(1).resume();
    await live.watch(10_000);
    expect(sentences(live.frames).filter((say) => say !== idleCaption)).toEqual([
      'Broker A is frozen: it takes requests, and responds to none.',
      'Broker B becomes the leader. It has a copy of every payment.',
      'Broker A wakes up, and works through what waited.',
    ]);
  });

  async function killLeader(live: Awaited<ReturnType<typeof startLive>>): Promise<void> {
    live.cluster.faults.kill({ topic: 'payments' }, 'after');
    live.pay();
    await live.watch(4_000);
    live.cluster.broker(1).restart();
    await live.watch(60_000);
  }

  it.each([20, 9, 4])('explain a killed leader at %i frames a second', async (framesPerSecond) => {
    const live = await connected(framesPerSecond);
    await killLeader(live);
    expect(sentences(live.frames).filter((say) => say !== idleCaption)).toEqual([
      'Broker A is dead.',
      'Broker B becomes the leader. It has a copy of every payment.',
      'No acknowledgement. So the service sends the same payment again.',
      'The new leader knows sequence number 1, and does not store it again: paid once.',
      'Broker A is back, and copies what it missed.',
    ]);
  });

  it('give the result of a killed leader also when the film has fallen behind, and leaves out the rest', async () => {
    const live = await connected(9);
    for (const nth of ['one', 'two', 'three']) live.announce(`Fault ${nth} ${'is long '.repeat(7)}to tell.`);
    await killLeader(live);
    expect(sentences(live.frames)).toContain(
      'The new leader knows sequence number 1, and does not store it again: paid once.',
    );
  });

  it('name no leader while all brokers are frozen', async () => {
    const live = await connected();
    for (const brokerId of [1, 2, 3]) live.cluster.broker(brokerId).pause();
    expect(sentences(await live.watch(7_000)).filter((say) => say !== idleCaption)).toEqual([
      'The brokers are frozen: they take requests, and respond to none.',
    ]);
  });

  it.each([
    ['at once', false],
    ['late', true],
  ])('are all shown long enough to be read when faults overlap, and are reported %s', async (_, isBusy) => {
    const live = await connected();
    const told = ['one', 'two', 'three', 'four', 'five'].map((nth) => `Fault ${nth} ${'is long '.repeat(7)}to tell.`);
    live.cluster.broker(2).kill();
    for (const say of told) live.announce(say);
    live.cluster.broker(3).pause();
    await live.watch(1_500, 0, isBusy);
    await live.watch(45_000);
    const all = ['Broker B is dead.', ...told, 'Broker C is frozen: it takes requests, and responds to none.'];
    expect(sentences(live.frames).filter((say) => say !== idleCaption)).toEqual(all);
    for (const say of all)
      expect(live.frames.filter((frame) => frame.say === say).length * frameMs).toBeGreaterThan(1_500);
  });
});

it('with reduced motion nothing flies, and the captions say what happens', async () => {
  const live = await startLive({ isStill: true });
  live.cluster.faults.loseReply({ topic: 'payments' });
  live.pay();
  const frames = await live.watch(10_000);
  expect(frames.every(({ flying }) => flying.length === 0)).toBe(true);
  expect(sentences(frames)).toHaveLength(4);
  expect(frames.at(-1)!.taken).toBe(20);
});

it('a page that applies every update ends with the state of the system', async () => {
  const live = await startLive();
  live.cluster.faults.loseReply({ topic: 'payments' });
  await live.watch(3_000, 5);
  live.cluster.broker(1).kill();
  await live.watch(4_050, 5);
  const { trace } = live.film.state;
  const now = JSON.parse(JSON.stringify(live.state().trace));
  expect(trace.cluster.at(-1)).toEqual(now.cluster.at(-1));
  expect(trace.ledger.at(-1)).toEqual(now.ledger.at(-1));
  expect(trace.flights.slice(-5)).toEqual(now.flights.slice(-5));
  expect(trace.waiting.slice(-5)).toEqual(now.waiting.slice(-5));
});
