import type { Api, Fields, Given, ValueOf } from '@sendonce/kafka-protocol';

/** The values that a broker chose when the shared topics, groups and transactional ID were set up. */
export interface Fixture {
  /** The ID of topic `plain`, which has one partition with three records of producer 7777 at epoch 1. */
  readonly plainId: string;
  readonly topicIds: Readonly<Record<string, string>>;
  /** The only member of the stable classic group `classic`, in generation 1. */
  readonly memberId: string;
  /** The producer ID of transactional ID `idle`, at epoch 1, which has no open transaction. */
  readonly producerId: bigint;
  /** A fetch session for `plain`, opened with version 12, that expects epoch 1. */
  readonly sessionId: number;
}

export interface InvalidRequest {
  readonly api: Api;
  readonly name: string;
  /** Null if the version cannot express the request. */
  readonly body: (fixture: Fixture, version: number) => object | null;
}

type Body<Q extends Fields> = Given<ValueOf<Q>>;

/** Declares the invalid requests of one API, by name. */
export function invalid<Q extends Fields, R extends Fields>(
  api: Api<Q, R>,
  requests: Readonly<Record<string, Body<Q> | ((fixture: Fixture, version: number) => Body<Q> | null)>>,
): InvalidRequest[] {
  return Object.entries(requests).map(([name, body]) => ({
    api: api as unknown as Api,
    name,
    body: typeof body === 'function' ? (body as InvalidRequest['body']) : () => body as object,
  }));
}

export const unknownId = 'BBBBBBBBBBBBBBBBBBBBBA';
