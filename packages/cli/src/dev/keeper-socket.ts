/**
 * The keeper's socket is also its folder's lock, which the system frees when the keeper is killed.
 *
 * A killed keeper leaves its socket's file behind. If the next one deleted that file and listened on the same name, two that start at once
 * could delete each other's. So the names are numbered, and the highest counts. A keeper listens under a private name, sees that the highest
 * is dead, and links its socket to the next number, which only one can do. Nobody deletes the highest.
 */
import { once } from 'node:events';
import { chmodSync, linkSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { connect, type Server } from 'node:net';
import { join } from 'node:path';
import { Line } from './line.ts';

/** The address of a socket holds 104 bytes on macOS. */
const maxPathBytes = 100;
const nameOf = (number: number): string => `socket.${number}`;

function numbersIn(folder: string): number[] {
  try {
    return readdirSync(folder).flatMap((name) => (/^socket\.\d+$/.test(name) ? Number(name.split('.')[1]) : []));
  } catch {
    return [];
  }
}

const highestIn = (folder: string): number => Math.max(0, ...numbersIn(folder));

async function lineTo(path: string): Promise<Line | null> {
  const detour = Buffer.byteLength(path) > maxPathBytes ? mkdtempSync('/tmp/sendonce-') : null;
  try {
    if (detour !== null) symlinkSync(path, join(detour, 'socket'));
    const socket = connect(detour === null ? path : join(detour, 'socket'));
    return await once(socket, 'connect').then(
      () => new Line(socket),
      () => null,
    );
  } finally {
    if (detour !== null) rmSync(detour, { recursive: true });
  }
}

/** Resolves with `null` if no keeper runs in `folder`. */
export async function connectToKeeper(folder: string): Promise<Line | null> {
  const highest = highestIn(folder);
  return highest === 0 ? null : lineTo(join(folder, nameOf(highest)));
}

/** Makes `server` the keeper of the working directory. Resolves with `false` if another process is. */
export async function listenAsKeeper(server: Server): Promise<boolean> {
  const last = highestIn('.');
  const other = await lineTo(nameOf(last));
  other?.socket.destroy();
  if (other !== null) return false;
  const draft = `draft.${process.pid}`;
  rmSync(draft, { force: true });
  await once(server.listen(draft), 'listening');
  try {
    chmodSync(draft, 0o600);
    linkSync(draft, nameOf(last + 1));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  } finally {
    rmSync(draft);
  }
  // A process that was paused may have taken a number that a later keeper had already cleared away.
  if (highestIn('.') > last + 1) return false;
  for (const number of numbersIn('.')) if (number <= last) rmSync(nameOf(number), { force: true });
  return true;
}
