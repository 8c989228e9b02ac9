/** What `readKafkaSettings` tells the transport beside its options. */
export interface SettingsNotes {
  /** Sentences on the settings that belong to other brokers. They end the error of a connection that a broker refuses. */
  readonly advice?: string | undefined;
  /** Throws a `ConfigError` if the login is not meant for what the `brokers` function has returned. */
  readonly checkBrokers?:
    | ((addresses: readonly { readonly host: string; readonly port: number }[]) => void)
    | undefined;
}

/** A symbol survives a spread of the options without being an option, and all copies of this module share a registered one. */
const key = Symbol.for('sendonce.settingsNotes');

export function withNotes<Options extends object>(options: Options, notes: SettingsNotes): Options {
  return notes.advice || notes.checkBrokers ? { ...options, [key]: notes } : options;
}

export function notesOf(options: object): SettingsNotes {
  return (options as { readonly [key]?: SettingsNotes })[key] ?? {};
}

/** Appends the advice, if there is any, to a whole sentence. */
export const withAdvice = (message: string, advice: string | undefined): string =>
  advice ? `${message} ${advice}` : message;
