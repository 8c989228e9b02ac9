import type { Diagnosis } from '../../../packages/otel/prometheus/producer-evidence.ts';
import { code, linkTo, type Page, table } from '../markdown.ts';

export interface ServedRequest {
  readonly api: { readonly name: string };
  readonly announced: { readonly min: number; readonly max: number };
}

export function protocolPage(
  requests: readonly ServedRequest[],
  evidence: Readonly<Record<string, readonly Diagnosis[]>>,
): Page {
  const symptoms = Object.keys(evidence).map((symptom) => linkTo(symptom));
  return {
    origin: "the test broker's requests and packages/otel/prometheus/producer-evidence.ts",
    blocks: [
      '# Protocol',
      "This page lists the [versions](#versions) of Kafka's requests, and the [evidence](#the-producers-evidence) for each cause of a producer's trouble.",
      '## Versions',
      'The [test broker](transports.md#other-clients) serves these requests, and `sendonce/kafka-protocol` encodes and decodes all of them. Clients negotiate versions with each broker.',
      table(
        ['Request', 'Versions'],
        requests.map((request) => [request.api.name, versionsOf(request)]),
      ),
      'The test broker rejects invalid requests as Kafka 4.1 does, apart from the differences in `invalid-requests.long.test.ts`. ' +
        "Most Produce errors have no message, so read the reason in the cluster's [events](events.md#cluster-events) `batch-damaged` and `batch-refused`.",
      "## The producer's evidence",
      'The [metrics](metrics.md) tell the causes of one symptom apart. The tables give their names in Prometheus, and each rises unless it is said to stay 0. ' +
        "In an incident, start at [the producer's runbook](producer-runbook.md).",
      `The symptoms are: ${symptoms.join(', ')}.`,
      ...Object.entries(evidence).flatMap(([symptom, diagnoses]) => [
        `### ${symptom}`,
        table(['Cause', 'Evidence', 'Action'], diagnoses.map(rowOf)),
      ]),
    ],
  };
}

function versionsOf({ api, announced: { min, max } }: ServedRequest): string {
  // Like Kafka, the broker announces Produce from version 0, but refuses versions 0 to 2.
  const first = api.name === 'Produce' ? 3 : min;
  return first === max ? `${max}` : `${first} to ${max}`;
}

function rowOf({ cause, rises, stays0 = [], action }: Diagnosis): string[] {
  return [`**${cause}**`, [...rises.map(code), ...stays0.map((each) => `${code(each)} stays 0`)].join(', '), action];
}
