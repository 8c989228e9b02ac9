import { beforeEach, expect, it, vi } from 'vitest';
import { type OpenRun, RunTurns, type TurnState } from './run-turns.ts';

let turns: RunTurns;
beforeEach(() => {
  turns = new RunTurns();
  vi.useFakeTimers();
  return () => void vi.useRealTimers();
});

/** Starts a run as `Transactions` does. `isRunning` turns true once it has its turn. */
function start(outer: TurnState | null = null) {
  let leave = () => {};
  const run = {
    turnState: turns.newTurnState(outer),
    rerun: null as Error | null,
    statementMs: 0,
    outcome: Promise.resolve(true),
    isRunning: false,
    isOpen: false,
    abandon: vi.fn(),
    rerunAtEnd: (): Error => (run.rerun ??= new Error('rerun')),
    end() {
      leave();
      run.isOpen = false;
      turns.end(run.turnState);
      return vi.advanceTimersByTimeAsync(0);
    },
  };
  const open = () => {
    run.isRunning = true;
    run.isOpen = true;
    leave = turns.open.add(run);
  };
  if (turns.lacksTurn(run.turnState)) void turns.take(run.turnState).then(open);
  else open();
  return run;
}

const reruns = (...runs: OpenRun[]) => runs.map(({ rerun }) => rerun !== null);

async function beginTurns() {
  const run = start();
  turns.noteUnproven(run);
  await run.end();
  return run;
}

async function startTwo() {
  const runs = [start(), start()] as const;
  await vi.advanceTimersByTimeAsync(0);
  return runs;
}

it('an unproven statement repeats the open runs, and the next ones begin after them, one at a time', async () => {
  const [a, b] = await startTwo();
  turns.noteUnproven(a);
  const [c, d] = await startTwo();
  await a.end();
  expect([reruns(a, b), c.isRunning]).toEqual([[true, true], false]);
  await b.end();
  turns.noteUnproven(c);
  expect([reruns(c), c.isRunning, d.isRunning]).toEqual([[false], true, false]);
  await c.end();
  expect(d.isRunning).toBe(true);
});

it('a turn lasts twice as long as a repeated run has needed to reach its unproven statement', async () => {
  const [a, b] = await startTwo();
  await vi.advanceTimersByTimeAsync(6_000);
  turns.noteUnproven(a);
  await Promise.all([a.end(), b.end()]);
  const [, waiting] = await startTwo();
  await vi.advanceTimersByTimeAsync(11_999);
  expect(waiting.isRunning).toBe(false);
  await vi.advanceTimersByTimeAsync(1);
  expect(waiting.isRunning).toBe(true);
});

it('a run that another has started shares its turn', async () => {
  await beginTurns();
  const [outer] = await startTwo();
  const inner = start(outer.turnState);
  turns.noteUnproven(inner);
  expect([inner.isRunning, reruns(outer, inner)]).toEqual([true, [false, false]]);
});

it('the turns end after 20 runs without an unproven statement, and after 40 the next time', async () => {
  for (const needed of [20, 40]) {
    await beginTurns();
    let runs = 0;
    for (; turns.areTaken; runs++) {
      const run = start();
      await vi.advanceTimersByTimeAsync(0);
      await run.end();
    }
    expect(runs).toBe(needed);
  }
});

it('a run steps aside for its call, and comes back ahead of new ones', async () => {
  await beginTurns();
  const [a, b] = await startTwo();
  const c = start();
  turns.yieldTurn(a.turnState);
  await vi.advanceTimersByTimeAsync(0);
  turns.noteUnproven(b);
  const returning = turns.retakeTurn(a.turnState);
  await b.end();
  await returning;
  expect([reruns(a, b), c.isRunning]).toEqual([[false, false], false]);
});

it('a returning run that gets no turn repeats the open runs, and calls keep their turn from then on', async () => {
  await beginTurns();
  const [a, b] = await startTwo();
  turns.yieldTurn(a.turnState);
  await vi.advanceTimersByTimeAsync(0);
  await Promise.all([turns.retakeTurn(a.turnState), vi.advanceTimersByTimeAsync(5_000)]);
  expect(reruns(a, b)).toEqual([true, true]);
  await Promise.all([a.end(), b.end()]);
  const [c, d] = await startTwo();
  turns.yieldTurn(c.turnState);
  await vi.advanceTimersByTimeAsync(0);
  expect([c.isRunning, d.isRunning]).toEqual([true, false]);
});

it('a turn expires after five seconds, and a run that will repeat and is blocked loses its connection', async () => {
  const [a, b] = await startTwo();
  turns.noteUnproven(a);
  a.statementMs = 5_000;
  const c = start();
  await vi.advanceTimersByTimeAsync(5_000);
  expect([c.isRunning, a.abandon.mock.calls.length, b.abandon.mock.calls.length]).toEqual([true, 1, 0]);
});

it('turns grow while expiries keep a queue in the context of a run that has ended', async () => {
  const ended = await beginTurns();
  const [a, b] = await startTwo();
  await vi.advanceTimersByTimeAsync(5_000);
  turns.noteUnproven(ended);
  expect(reruns(a, b)).toEqual([true, true]);
  await Promise.all([a.end(), b.end()]);
  const [, d] = await startTwo();
  await vi.advanceTimersByTimeAsync(9_000);
  expect(d.isRunning).toBe(false);
});
