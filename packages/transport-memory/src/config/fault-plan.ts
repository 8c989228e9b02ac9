/** The part of a request that a fault targets: a partition of a Produce request, or a topic of a Metadata request. */
export interface FaultTarget {
  readonly topic: string;
  /** Null: the whole topic. */
  readonly partition: number | null;
}

/** An error that replaces the real response, either before or after the request is processed. */
export interface InjectedError {
  /** Null: the whole request. */
  readonly where: FaultTarget | null;
  readonly errorCode: number;
  readonly when: 'before' | 'after';
  /** The log start offset reported with the error. */
  readonly logStartOffset: bigint;
}

/** Holds responses until they are released. */
export interface ReplyHolder {
  /** Holds a response; calling `go` delivers it. */
  hold(go: () => void): void;
}

/** The faults for one request, chosen when it is sent. */
export interface FaultPlan {
  loseRequest: boolean;
  requestDelayMs: number;
  /** Delivers the request this long after its connection closes; null for normal delivery. */
  afterCloseMs: number | null;
  duplicateAfterMs: number | null;
  reset: 'before' | 'after' | null;
  loseReply: boolean;
  replyDelayMs: number;
  holder: ReplyHolder | null;
  kill: 'before' | 'after' | null;
  readonly answers: InjectedError[];
  /** Set if the broker rejected all or part of the request. */
  wasRefused: boolean;
}

/** Whether the response does not arrive, however long the client waits. */
export function withholdsResponse({ loseRequest, loseReply, holder, afterCloseMs }: FaultPlan): boolean {
  return loseRequest || loseReply || holder !== null || afterCloseMs !== null;
}

export function emptyPlan(): FaultPlan {
  return {
    loseRequest: false,
    requestDelayMs: 0,
    afterCloseMs: null,
    duplicateAfterMs: null,
    reset: null,
    loseReply: false,
    replyDelayMs: 0,
    holder: null,
    kill: null,
    answers: [],
    wasRefused: false,
  };
}
