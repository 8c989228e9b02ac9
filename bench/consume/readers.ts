import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Client } from '../side-by-side/builds.ts';
import type { Contestant } from '../side-by-side/rotation.ts';
import { TurnTaker } from '../side-by-side/turns.ts';
import { franzGo, memberCommand, subjectProgram } from './member-command.ts';
import type { Reading, ReadRequest } from './read-backlog.ts';

/** Go needs no warm-up, so franz-go gets a new process for each turn. */
async function readWithFranzGo({ setup, backlog, limitMs }: ReadRequest, signal: AbortSignal): Promise<Reading> {
  const { command, args } = await memberCommand(franzGo, setup);
  const { stdout } = await promisify(execFile)(command, [...args, JSON.stringify({ ...backlog, limitMs })], { signal });
  return JSON.parse(stdout) as Reading;
}

/** Starts a client in a process of its own. In each turn, it reads the backlog that `nextRequest` describes. */
export async function startReader(client: Client, nextRequest: () => ReadRequest): Promise<Contestant<Reading>> {
  const { name, subject, nodeFlags } = client;
  if (subject === franzGo) {
    const stopped = new AbortController();
    return { name, takeTurn: () => readWithFranzGo(nextRequest(), stopped.signal), stop: () => stopped.abort() };
  }
  const taker = await TurnTaker.start<Reading, ReadRequest>([process.execPath, ...nodeFlags, subjectProgram, subject]);
  return { name, takeTurn: () => taker.measure(nextRequest()), stop: () => taker[Symbol.dispose]() };
}
