import { runInThisContext } from 'node:vm';

/**
 * Sets variables for the tests and for their child processes. They are not restored, so that work which outlasts the bed fails instead of
 * reaching a developer's data.
 */
export class ProcessVariables {
  /** Jest gives tests a copy of `process.env`, but their child processes, such as a migration's, inherit the original. */
  readonly #original: NodeJS.ProcessEnv = runInThisContext('process').env;
  readonly #replaced = new Map<string, string | undefined>();

  set(variables: Readonly<Record<string, string>>): void {
    for (const [name, value] of Object.entries(variables)) {
      if (this.#original !== process.env && !this.#replaced.has(name)) this.#replaced.set(name, this.#original[name]);
      process.env[name] = value;
      this.#original[name] = value;
    }
  }

  remove(name: string): void {
    this.set({ [name]: '' });
    delete process.env[name];
    delete this.#original[name];
  }

  /** Jest's next test file starts from the original, so that alone is restored. */
  close(): void {
    for (const [name, value] of this.#replaced) {
      if (value === undefined) delete this.#original[name];
      else this.#original[name] = value;
    }
  }
}
