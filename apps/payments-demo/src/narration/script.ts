export type Cell = string | number | bigint;

export interface Table {
  readonly title: string;
  readonly columns: readonly string[];
  readonly rows: readonly (readonly Cell[])[];
}

/** A line of a picture, and what it is about. */
export interface PictureRow {
  readonly tone: 'plain' | 'way' | 'trouble' | 'notebook' | 'money';
  readonly text: string;
}

/** One span of a trace. Its times count from the trace's start. */
export interface WaterfallRow {
  readonly name: string;
  /** How many ancestors the span has. */
  readonly depth: number;
  readonly startMs: number;
  readonly durationMs: number;
  readonly hasFailed: boolean;
  /** What the span's attributes say, in a few words. */
  readonly note: string;
}

/** One line of the main result, which is shown when all chapters have ended. */
export interface Result {
  readonly text: string;
  readonly isBad: boolean;
}

/** A claim, and whether it held. */
export interface Check {
  readonly claim: string;
  readonly held: boolean;
  readonly detail?: string;
  /** Set if the claim describes damage, such as a second charge, that the scene causes on purpose. */
  readonly isBad?: true;
}

/** What a scene has to show, in order. */
export type ScriptItem =
  /** A paragraph for the reader. */
  | { readonly type: 'say'; readonly text: string }
  /** Something that happened, one line. */
  | { readonly type: 'event'; readonly text: string }
  | ({ readonly type: 'table' } & Table)
  /** What one would see, in letters. */
  | { readonly type: 'picture'; readonly rows: readonly PictureRow[] }
  /** The spans of one trace, each after its parent. */
  | { readonly type: 'waterfall'; readonly rows: readonly WaterfallRow[] }
  | ({ readonly type: 'check' } & Check)
  | ({ readonly type: 'result' } & Result);

export interface ChapterHeading {
  /** The chapter's position in the walkthrough, from 1. */
  readonly number: number;
  readonly title: string;
}

/** How the walkthrough is shown: as text, or as JSON. */
export interface Printer {
  chapterStarts(heading: ChapterHeading): void;
  item(item: ScriptItem): void;
  end(summary: WalkthroughSummary): void;
}

export interface WalkthroughSummary {
  readonly checks: number;
  readonly failedChecks: readonly string[];
  readonly results: readonly Result[];
}
