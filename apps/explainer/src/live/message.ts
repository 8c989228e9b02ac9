import type { BrokerView, Since, Trace } from '../story/trace.ts';

/** Something that can be done to the running system. */
export interface LiveControl {
  readonly action: string;
  readonly label: string;
  /** One sentence: what to expect. */
  readonly expect: string;
  /** Why it can't be done now; null when it can. */
  readonly blocked: string | null;
  /** Only of a switch. */
  readonly isOn?: boolean;
}

/** What is behind a thing on the stage, in a table. */
export interface LiveDetails {
  readonly title: string;
  readonly text: string;
  readonly rows: readonly (readonly string[])[];
}

/** All that the page of a running system shows. */
export interface LiveState {
  readonly trace: Trace;
  readonly controls: readonly LiveControl[];
  /** By what is pressed on the stage: `service`, `ledger`, `broker 1`. `path` has the newest counts, a label and a count in each row. */
  readonly details: Readonly<Record<string, LiveDetails>>;
}

/** Some of a trace. A broker that is as it was in the view before is null. */
export interface TracePiece extends Omit<Trace, 'cluster'> {
  readonly cluster: readonly Since<{ readonly leader: number; readonly brokers: readonly (BrokerView | null)[] }>[];
}

/** What the page is sent: first all that holds, and then what is new. */
export interface LiveMessage {
  /** Whether it holds alone, and what was known before is forgotten. */
  readonly isWhole: boolean;
  readonly trace: TracePiece;
  /** Null: as before. */
  readonly controls: readonly LiveControl[] | null;
  /** Those that changed. */
  readonly details: Readonly<Record<string, LiveDetails>>;
}
