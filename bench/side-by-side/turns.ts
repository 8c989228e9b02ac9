/**
 * Programs that are nearly as fast as one another can't be compared one after the other: a shared machine's speed changes by a factor of two
 * within seconds. So all of them stay warm, and take short turns. Whatever slows one down slows the others, too.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';

export interface Speed {
  readonly recordsPerSecond: number;
  readonly cpuNsPerRecord: number;
}

const turnMs = 200;

/** Node's options with which a program of this clone takes the packages of another: the same load for both. */
export function withPackagesOf(clone: string, form?: 'bundled'): string[] {
  const hook = new URL('./packages-of.ts', import.meta.url);
  hook.searchParams.set('clone', resolve(clone));
  if (form !== undefined) hook.searchParams.set(form, '');
  return ['--import', hook.href];
}

/** For a program that is warm. Where {@link takeTurns} started it, it measures whenever asked and ends with its parent; else this returns. */
export async function serveTurns<Request = number>(measure: (request: Request) => Promise<object>): Promise<void> {
  if (process.send === undefined) return;
  process.on('message', async (request: Request) => process.send!(await measure(request)));
  process.send('warm');
  await once(process, 'disconnect');
  process.exit(0);
}

/** A warm program that measures when asked. By default a request is the turn's length in milliseconds. */
export class TurnTaker<Figures, Request extends number | object = number> implements Disposable {
  readonly #child: ChildProcess;

  private constructor(child: ChildProcess) {
    this.#child = child;
  }

  /** Resolves when the program has warmed up and called {@link serveTurns}. */
  static async start<Figures, Request extends number | object = number>([program, ...args]: readonly string[]): Promise<
    TurnTaker<Figures, Request>
  > {
    const taker = new TurnTaker<Figures, Request>(
      spawn(program!, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] }),
    );
    await taker.#nextMessage();
    return taker;
  }

  measure(request: Request): Promise<Figures> {
    this.#child.send(request);
    return this.#nextMessage();
  }

  #nextMessage(): Promise<Figures> {
    const child = this.#child;
    return new Promise((resolve, reject) => {
      const onExit = (): void => reject(new Error(`It ended before its turns did: ${child.spawnargs.join(' ')}`));
      child.once('exit', onExit).once('message', (figures: Figures) => {
        child.off('exit', onExit);
        resolve(figures);
      });
    });
  }

  [Symbol.dispose](): void {
    this.#child.kill();
  }
}

/** Each command's speed over all of its turns, which add up to `seconds`. */
export async function takeTurns(commands: readonly (readonly string[])[], seconds: number): Promise<Speed[]> {
  using running = new DisposableStack();
  const programs: { readonly taker: TurnTaker<Speed>; readonly turns: Speed[] }[] = [];
  for (const command of commands) programs.push({ taker: running.use(await TurnTaker.start(command)), turns: [] });
  for (let turn = 0; turn * turnMs < seconds * 1_000; turn++) {
    // Back and forth, so that none always follows the same one.
    for (const { taker, turns } of turn % 2 === 0 ? programs : programs.toReversed()) {
      turns.push(await taker.measure(turnMs));
    }
  }
  return programs.map(({ turns }) => overall(turns));
}

/** Of stretches that are equally long. */
export function overall(speeds: readonly Speed[]): Speed {
  const records = speeds.reduce((sum, speed) => sum + speed.recordsPerSecond, 0);
  const cpuNs = speeds.reduce((sum, speed) => sum + speed.recordsPerSecond * speed.cpuNsPerRecord, 0);
  return { recordsPerSecond: records / speeds.length, cpuNsPerRecord: cpuNs / records };
}

/** How many times as fast the first program is as the one at `other`; in brackets in the worst round and in the best. */
export function ratioText(rounds: readonly (readonly Speed[])[], other: number): string {
  const rateOf = (index: number, among = rounds) => overall(among.map((round) => round[index]!)).recordsPerSecond;
  const ratios = rounds.map((round) => rateOf(0, [round]) / rateOf(other, [round]));
  const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
  return `${(rateOf(0) / rateOf(other)).toFixed(2)} (${range})`;
}

export const nowAndBeforeHeads = ['records/s', 'before', 'CPU ns/record', 'before', 'now / before'];

/** Under {@link nowAndBeforeHeads}, of rounds whose first program is this clone's and whose second is the other's. */
export function nowAndBefore(rounds: readonly (readonly Speed[])[]): string[] {
  const both = [0, 1].map((index) => overall(rounds.map((round) => round[index]!)));
  const figures = [...both.map((speed) => speed.recordsPerSecond), ...both.map((speed) => speed.cpuNsPerRecord)];
  return [...figures.map((figure) => Math.round(figure).toLocaleString('en')), ratioText(rounds, 1)];
}

export const tableRow = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;

export const tableHead = (heads: readonly string[]): string =>
  `${tableRow(heads)}\n${tableRow(heads.map((_, index) => (index === 0 ? '---' : '---:')))}`;
