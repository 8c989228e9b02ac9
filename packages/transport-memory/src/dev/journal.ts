/**
 * Keeps the development broker's topics in a file.
 *
 * Keeping only the cluster ID would be worse than keeping nothing: offsets would repeat, and collide with those in the services' databases.
 * So before each response, one frame with all changes since the last frame is appended and synced. Even after a power cut, the file therefore
 * ends in a state that the cluster has had, and no client has seen a later one. `journal-end.ts` detects an end that is lost in another way.
 *
 * At each start, and whenever the file has outgrown `keptBytes` and its last rewrite by half, the cap is applied, and a new file with what is left replaces it.
 */
import { closeSync, fdatasyncSync, fsyncSync, openSync, renameSync, rmSync, writeFileSync, writeSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Controller } from '../replication/controller.ts';
import { ChangeFinder } from './changes.ts';
import { encodeEnd, endPathOf } from './journal-end.ts';
import { accessError, type Change, type ClusterChange, encodeFrame, firstLine } from './journal-file.ts';
import { batchOverheadBytes, type SizeCap } from './size-cap.ts';

export interface JournalOptions {
  readonly path: string;
  readonly controller: Controller;
  readonly cluster: ClusterChange;
  readonly cap: SizeCap;
  readonly keptBytes: number;
}

/** A rewritten journal has small frames, so that reading it takes little more memory than its batches. */
const rewrittenFrameBytes = 1024 * 1024;

export class Journal {
  readonly #options: JournalOptions;
  #finder: ChangeFinder;
  #file: number | null = null;
  #endFile: number | null = null;
  #rewrites = 0;
  #bytes = 0;
  /** The file's size, with the overhead of its batches. */
  #weight = 0;
  #rewriteAtWeight = 0;

  constructor(options: JournalOptions) {
    this.#options = options;
    this.#finder = new ChangeFinder(options.controller);
  }

  /**
   * Writes what has changed. The first call replaces the file.
   * @throws {SendonceError} `DEV_JOURNAL`. The file may then end in an incomplete frame, so nothing more may be saved.
   */
  save(): void {
    try {
      if (this.#file !== null) {
        const changes = [...this.#finder.changes()];
        if (changes.length === 0) return;
        this.#append(changes);
        fdatasyncSync(this.#file);
      }
      if (this.#weight >= this.#rewriteAtWeight) this.#rewrite();
      this.#noteEnd();
    } catch (cause) {
      this.close();
      throw accessError(this.#options.path, 'write', cause);
    }
  }

  close(): void {
    for (const file of [this.#file, this.#endFile]) if (file !== null) closeSync(file);
    this.#file = null;
    this.#endFile = null;
  }

  #noteEnd(): void {
    const { path, cluster } = this.#options;
    this.#endFile ??= openSync(endPathOf(path), 'w', 0o600);
    writeSync(this.#endFile, encodeEnd({ ...cluster, rewrites: this.#rewrites, bytes: this.#bytes }), 0);
  }

  #append(changes: readonly Change[]): void {
    const frame = encodeFrame(changes);
    writeFileSync(this.#file!, frame);
    this.#bytes += frame.length;
    this.#weight += frame.length;
    for (const change of changes) if (change.kind === 'log') this.#weight += change.batches.length * batchOverheadBytes;
  }

  #rewrite(): void {
    const { path, controller, cluster, cap, keptBytes } = this.#options;
    const draft = `${path}.new`;
    cap.trim();
    this.close();
    this.#finder = new ChangeFinder(controller);
    this.#rewrites++;
    this.#bytes = firstLine.length;
    this.#weight = 0;
    this.#file = openSync(draft, 'w', 0o600);
    try {
      writeFileSync(this.#file, firstLine);
      this.#append([{ ...cluster, rewrites: this.#rewrites }]);
      for (const change of this.#finder.changes()) for (const part of partsOf(change)) this.#append([part]);
      fsyncSync(this.#file);
      renameSync(draft, path);
    } catch (error) {
      rmSync(draft, { force: true });
      throw error;
    }
    syncFolder(dirname(path));
    this.#rewriteAtWeight = 1.5 * Math.max(keptBytes, this.#weight);
  }
}

/** Without this, a power cut could undo a rename, and with it all that is appended later. */
function syncFolder(path: string): void {
  const folder = openSync(path, 'r');
  try {
    fsyncSync(folder);
  } catch (error) {
    // Windows and some network file systems cannot sync a folder.
    if (!['EINVAL', 'EBADF', 'EPERM', 'ENOTSUP'].includes((error as NodeJS.ErrnoException).code!)) throw error;
  } finally {
    closeSync(folder);
  }
}

function* partsOf(change: Change): Generator<Change, void, undefined> {
  if (change.kind !== 'log') return yield change;
  let from = 0;
  let sizeBytes = 0;
  for (const [index, { bytes }] of change.batches.entries()) {
    if (sizeBytes >= rewrittenFrameBytes) {
      yield { ...change, batches: change.batches.slice(from, index) };
      [from, sizeBytes] = [index, 0];
    }
    sizeBytes += bytes.length;
  }
  yield { ...change, batches: change.batches.slice(from) };
}
