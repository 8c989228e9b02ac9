import type { BrokenProducer } from './broken-producers.ts';

const connection = 'transport-kafka/src/connection/connection.ts';
const link = 'transport-kafka/src/connection/broker-link.ts';
const frames = 'kafka-protocol/src/wire/frames.ts';
const transport = 'transport-kafka/src/kafka-transport.ts';

const matchedByArrival = {
  file: connection,
  find: 'call !== undefined && call.correlationId === correlationId;',
  replace: 'call !== undefined;',
};

/** The producer is as it ships. What these transports do wrong shows in what is promised, or in what arrives at the brokers. */
export const brokenTransports: readonly BrokenProducer[] = [
  {
    name: 'responses are matched by their arrival, not by their number',
    rule: 'T4',
    seedsMax: 200,
    patches: [matchedByArrival],
  },
  {
    name: 'a connection is kept after a timeout, and its late response taken for the next one',
    rule: 'T4',
    seedsMax: 200,
    patches: [
      matchedByArrival,
      {
        file: link,
        find: 'connection.close(bystander, ({ deadlineMs }) =>',
        replace: 'connection.forget(nowMs, bystander, ({ deadlineMs }) =>',
      },
      {
        file: connection,
        find: '  readonly #flush = (): void => {',
        replace: `  forget(nowMs: number, _: TransportError, errorOf: (call: Call) => TransportError): void {
    for (const call of this.#inFlight.filter(({ deadlineMs }) => deadlineMs <= nowMs)) {
      this.#inFlight.splice(this.#inFlight.indexOf(call), 1);
      call.fail(errorOf(call));
    }
  }

  readonly #flush = (): void => {`,
      },
    ],
  },
  {
    name: 'a part of a frame is taken for the whole',
    rule: 'T1',
    seedsMax: 200,
    patches: [
      {
        file: frames,
        find: 'if (chunk === undefined) return null;',
        replace: `if (chunk === undefined) {
        if (this.#partialBytes === 0) return null;
        this.#partial = this.#partial.subarray(0, this.#partialBytes);
        break;
      }`,
      },
    ],
  },
  {
    name: 'a request on a connection that broke is sent again by the transport',
    rule: 'T1',
    seedsMax: 200,
    patches: [
      {
        file: transport,
        find: 'return this.#send(brokerId, produceConnection, spec, request.timeoutMs);',
        replace: `const ask = () => this.#send(brokerId, produceConnection, spec, request.timeoutMs);
    return ask().catch((error) => (error.code === 'CONNECTION_LOST' ? ask() : Promise.reject(error)));`,
      },
    ],
  },
  {
    name: 'a connection that is given up is closed, and what was written to it continues arriving',
    rule: 'T4',
    seedsMax: 200,
    patches: [
      {
        file: connection,
        find: 'if (!this.isIdle) reset(tcpSocket);',
        replace: 'void tcpSocket;',
      },
    ],
  },
  {
    name: 'what was written to a connection that broke is reported as not sent',
    rule: 'T2',
    seedsMax: 200,
    patches: [
      {
        file: connection,
        find: "      sent: 'maybe',\n      code: 'CONNECTION_LOST',",
        replace: "      sent: 'no',\n      code: 'CONNECTION_LOST',",
      },
    ],
  },
  {
    name: 'requests that waited for a connection are sent in another order',
    rule: 'T3',
    seedsMax: 200,
    patches: [
      {
        file: link,
        find: '    let sent = 0;\n',
        replace: '    let sent = 0;\n    this.#waiting.reverse();\n',
      },
    ],
  },
];
