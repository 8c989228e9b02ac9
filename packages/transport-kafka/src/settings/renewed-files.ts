import { readFile } from 'node:fs/promises';
import type { ConnectionOptions } from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import { platformRuntime, type Runtime, reasonOf, type WarningCode } from '@sendonce/foundation';
import { tlsFromText } from '@sendonce/foundation/option-reader';
import type { Renewal } from '../tls-options.ts';
import { textOf } from './files.ts';
import { checkUsable, isComplete, type TlsContents, type TlsField } from './tls-contents.ts';

// Certificate managers replace files while a process runs, and seldom all at once. So each new connection reads the files,
// but takes their contents only if they are complete and fit together. Until then it gets the last good ones.
//
// Connections that open together share one read, and only contents that have changed are parsed.

/** A file that a setting names. */
export interface TlsFile {
  readonly label: string;
  readonly path: string;
}

export type TlsFiles = { [Field in TlsField]?: TlsFile };

export interface FilePorts {
  readonly readFile: (path: string) => Promise<Buffer>;
  readonly clock: Runtime;
}

/** The fields that are replaced together. A bad CA file thus does not keep a certificate from being renewed. */
const sets: readonly (readonly TlsField[])[] = [['ca'], ['crl'], ['cert', 'key', 'pfx']];

/** A connection waits this long for a file system that hangs. The read goes on, for later connections. */
const longestWaitMs = 1_000;

/** Returns the renewal of `first`, whose fields were read from `files`. */
export function renewalOf(
  first: ConnectionOptions,
  files: TlsFiles,
  ports: FilePorts = { readFile, clock: platformRuntime },
): Renewal {
  const renewed = sets
    .filter((fields) => fields.some((field) => files[field]))
    .map((fields) => new FileSet(fields, tlsFromText(first) as TlsContents, files, ports));
  return async (ssl) => Object.assign({}, ssl, ...(await Promise.all(renewed.map((set) => set.contentsFor(ssl)))));
}

/** The contents of a set's files, or why there are none. It is `null` if the program may have removed them on purpose. */
type Reading = TlsContents | string | null;

class FileSet {
  readonly #fields: readonly TlsField[];
  readonly #files: readonly (TlsFile & { readonly field: TlsField })[];
  readonly #first: TlsContents;
  readonly #ports: FilePorts;
  #good: TlsContents;
  #lastReading: Reading;
  #hasWarned = false;
  #refresh: Promise<void> | null = null;

  constructor(fields: readonly TlsField[], all: TlsContents, files: TlsFiles, ports: FilePorts) {
    this.#fields = fields;
    this.#files = fields.flatMap((field) => (files[field] ? [{ ...files[field], field }] : []));
    this.#first = Object.fromEntries(fields.flatMap((field) => (all[field] ? [[field, all[field]]] : [])));
    this.#ports = ports;
    this.#good = this.#first;
    this.#lastReading = this.#first;
  }

  async contentsFor(ssl: ConnectionOptions): Promise<TlsContents> {
    // A program that has replaced one of these fields looks after them itself.
    if (this.#fields.some((field) => ssl[field] !== this.#first[field])) return {};
    this.#refresh ??= new Promise((resolve) => {
      const { clock } = this.#ports;
      const timer = clock.schedule(longestWaitMs, resolve);
      void this.#update(ssl.passphrase).then(() => {
        clock.cancel(timer);
        this.#refresh = null;
        resolve();
      });
    });
    await this.#refresh;
    return this.#good;
  }

  /** Never rejects. */
  async #update(passphrase: string | undefined): Promise<void> {
    if (isDeepStrictEqual(await this.#read(), this.#lastReading)) return;
    // The first read may have straddled an atomic swap of the folder, which is how Kubernetes renews a secret.
    const reading = await this.#read();
    this.#lastReading = reading;
    if (reading === null) return;
    if (typeof reading === 'string') return this.#warn(reading);
    try {
      checkUsable(reading, passphrase);
      this.#good = reading;
      this.#hasWarned = false;
    } catch (error) {
      const labels = new Set(this.#files.map(({ label }) => label));
      this.#warn(`${[...labels].join(' and ')} cannot be used (${reasonOf(error)})`);
    }
  }

  async #read(): Promise<Reading> {
    let contents = this.#first;
    for (const { field, label, path } of this.#files) {
      try {
        const bytes = await this.#ports.readFile(path);
        contents = { ...contents, ...tlsFromText({ [field]: field === 'pfx' ? bytes : textOf(bytes) }) };
      } catch (error) {
        const { code } = error as NodeJS.ErrnoException;
        // A program may delete its secrets once they are read, or give up the right to read them. Only a renewal shows that it does not.
        if (this.#good === this.#first && (code === 'ENOENT' || code === 'EACCES')) return null;
        return `${label} cannot be read (${code})`;
      }
      // What was accepted at the start is not judged again.
      if (contents[field] !== this.#first[field] && !isComplete(contents[field] ?? ''))
        return `${label} is empty or incomplete`;
    }
    return contents;
  }

  #warn(problem: string): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    process.emitWarning(
      `${problem}, so new connections to Kafka use the last good files. Unless a renewal is under way, repair this before their certificates expire.`,
      { type: 'SendonceWarning', code: 'SENDONCE_TLS_FILE' satisfies WarningCode },
    );
  }
}
