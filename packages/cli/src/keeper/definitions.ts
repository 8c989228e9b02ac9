import { definedIn, isEdited, reload } from '../dev/definitions.ts';
import { versionOf } from '../dev/file-version.ts';
import type { Notice } from '../dev/messages.ts';
import type { Defined, DevConfig } from '../model/defined.ts';
import type { TypePlace } from '../records/event-type.ts';

/** The topic definitions of a workspace's services. */
export class Definitions {
  /** By topic, which may be named `constructor`. */
  readonly defined: Record<string, Defined> = Object.create(null);
  readonly typePlaces: Map<string, TypePlace> = new Map();
  /** By file. */
  readonly #configs = new Map<string, DevConfig>();
  /** The running reloads, by file. */
  readonly #reloads = new Map<string, { readonly of: DevConfig; readonly stop: AbortController }>();

  get configs(): readonly DevConfig[] {
    return [...this.#configs.values()];
  }

  hear({ config, defined = {} }: Pick<Notice, 'config' | 'defined'>): void {
    if (config !== undefined) {
      this.#configs.set(config.origin.file, config);
      for (const [topic, { file }] of Object.entries(this.defined)) {
        if (file !== config.origin.file) continue;
        delete this.defined[topic];
        this.typePlaces.delete(topic);
      }
    }
    Object.assign(this.defined, defined);
    for (const [topic, { place }] of Object.entries(defined)) this.typePlaces.set(topic, place);
  }

  /** Reloads the edited modules in the background, since one may take long or never finish. `send` does not rely on this. */
  refresh(): void {
    for (const [file, known] of this.#configs) {
      const running = this.#reloads.get(file);
      if (!isEdited(running?.of ?? known)) continue;
      running?.stop.abort();
      const versions = Object.fromEntries(Object.keys(known.versions).map((path) => [path, versionOf(path)]));
      const own = { of: { ...known, versions }, stop: new AbortController() };
      this.#reloads.set(file, own);
      void reload(known, own.stop.signal)
        .then((config) => this.#configs.get(file) === known && this.hear({ config, defined: definedIn(config) }))
        // A later edit has aborted it, or its process did not start. The next call tries again.
        .catch(() => {})
        .finally(() => this.#reloads.get(file) === own && this.#reloads.delete(file));
    }
  }
}
