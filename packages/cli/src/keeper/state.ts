/**
 * The files of a workspace's folder, which is the keeper's working directory. They are a stored format.
 *
 * `addresses.json` outlasts a reset, so that a browser's tab and a Kafka tool keep working. Everything in `data` belongs together: an empty database beside
 * old topics would handle their events again. So a reset renames that folder before it deletes anything.
 *
 * Each JSON file has the field `format`, and is in format 1 without it. A new field needs no new format, since every release keeps it.
 */
import { randomBytes } from 'node:crypto';
import { chmodSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';

export const journalFile = 'data/kafka.journal';
export const postgresHome = 'data/postgres';
const format = 1;

/** The ports are those of the last run, and 0 before the first. */
export interface SavedAddresses {
  readonly token: string;
  readonly kafkaPassword: string;
  readonly page: number;
  readonly kafka: number;
  readonly postgres: number;
}

export interface SavedData {
  readonly password: string;
  /** The programs that have created Postgres's files, which another major version cannot open. */
  readonly programs: string | null;
  /** The services' databases in the development Postgres. */
  readonly databases: readonly string[];
  /** The identities of the databases that `--postgres` may use. */
  readonly adopted: readonly string[];
}

/** A file of JSON that is replaced whole. It keeps the fields that a later release has added. */
export class SavedFile<T extends object> {
  readonly #path: string;
  #value: T;

  constructor(path: string, value: T) {
    this.#path = path;
    this.#value = value;
    this.update({});
  }

  get value(): T {
    return this.#value;
  }

  update(changes: Partial<T>): void {
    this.#value = { ...this.#value, ...changes };
    const text = JSON.stringify(this.#value);
    if (existsSync(this.#path) && readFileSync(this.#path, 'utf8') === text) return;
    writeFileSync(`${this.#path}.new`, text, { mode: 0o600, flush: true });
    renameSync(`${this.#path}.new`, this.#path);
  }
}

const secret = (bytes: number): string => randomBytes(bytes).toString('hex');

function parse(path: string): Record<string, unknown> {
  try {
    return Object(JSON.parse(readFileSync(path, 'utf8')));
  } catch (error) {
    if (error instanceof SyntaxError || (error as NodeJS.ErrnoException).code === 'ENOENT') return {};
    throw error;
  }
}

/** `otherRemedy` says how to go on with this release if a later one has written the file. */
function read<T>(path: string, otherRemedy: string): Partial<T> {
  const saved: Record<string, unknown> = { format, ...parse(path) };
  if (saved.format === format) return saved as Partial<T>;
  throw new Error(`${path} is from a later release of sendonce. Upgrade this one, or ${otherRemedy}.`);
}

export function openAddresses(folder = '.'): SavedFile<SavedAddresses> {
  const path = resolve(folder, 'addresses.json');
  const saved = read<SavedAddresses>(path, 'delete that file to get new ports');
  return new SavedFile(path, {
    token: secret(24),
    kafkaPassword: secret(16),
    page: 0,
    kafka: 0,
    postgres: 0,
    ...saved,
  });
}

export function openData(folder = '.'): SavedFile<SavedData> {
  const path = resolve(folder, 'data/settings.json');
  const saved = read<SavedData>(path, 'add --reset to start again without data');
  if (saved.password === undefined && [journalFile, postgresHome].some((each) => existsSync(resolve(folder, each))))
    throw new Error(`${path} is missing or damaged. To start again without data, add --reset.`);
  mkdirSync(dirname(path), { recursive: true });
  // Under root, Postgres runs as another user, who must pass through.
  chmodSync(dirname(path), 0o711);
  const fresh = { password: secret(16), programs: null, databases: [], adopted: [] };
  return new SavedFile<SavedData>(path, { ...fresh, ...saved });
}

export function deleteData(): void {
  const remove = (): void => rmSync('deleted', { recursive: true, force: true, maxRetries: 5 });
  remove();
  if (existsSync('data')) renameSync('data', 'deleted');
  remove();
}
