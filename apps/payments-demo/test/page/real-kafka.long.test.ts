import { type KafkaBehindProxy, startKafkaBehindProxy } from '@sendonce/test-services';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { kafkaFaults } from '../../src/lab/kafka-faults.ts';
import { Lab } from '../../src/lab/lab.ts';
import type { LabTimes } from '../../src/lab/lab-cluster.ts';
import type { Snapshot } from '../../src/lab/snapshot.ts';
import { kafkaPaymentsCluster } from '../../src/system/cluster/kafka-payments-cluster.ts';
import { type PaymentSystem, startPaymentSystem } from '../../src/system/payment-system.ts';
import { LabDriver } from './page.testkit.ts';

/** Long enough for a broker to start again within a payment's time. */
const times: LabTimes = { requestTimeoutMs: 1_500, deliveryTimeoutMs: 60_000, outageMs: 500 };

let kafka: KafkaBehindProxy;
let system: PaymentSystem;
let lab: Lab;
let driver: LabDriver;

beforeAll(async () => {
  kafka = await startKafkaBehindProxy({ brokers: 1 });
  const { requestTimeoutMs, deliveryTimeoutMs } = times;
  system = await startPaymentSystem({
    cluster: kafkaPaymentsCluster({ brokers: kafka.bootstrap }),
    database: 'pglite',
    notifications: 'memory',
    port: 0,
    logger: false,
    times: { requestTimeoutMs, deliveryTimeoutMs },
  });
  lab = new Lab({ system, cluster: null, faults: kafkaFaults(kafka, system.events), times });
  driver = new LabDriver(lab);
});

afterAll(async () => {
  lab?.close();
  await system?.close();
  await kafka?.stop();
});

const timelineLines = ({ entries }: Snapshot) => entries.map((parts) => parts.join(' → '));

it('a lost reply, a killed and a frozen broker on a real Kafka: each payment is stored and applied once', async () => {
  await lab.press('pay-one');
  const first = await driver.settledAt(1);
  expect(first).toMatchObject({ brokers: [{ broker: 'A', state: 'running' }] });
  expect(first.controls.filter(({ blocked }) => blocked !== null)).toEqual([]);

  await lab.press('lose-reply');
  const afterLoss = await driver.settledAt(2);
  expect(timelineLines(afterLoss)).toContainEqual(
    expect.stringMatching(
      /no response in time → same sequence numbers sent again, to broker A → acknowledged: stored once/,
    ),
  );

  await lab.press('kill-leader');
  await driver.until(({ brokers }) => brokers[0]!.state === 'dead');
  await expect(lab.press('freeze-leader')).rejects.toThrow(/Wait until it is back/);
  await driver.until(({ audit }) => audit.accepted === 3);
  await driver.until(({ controls }) => controls.every(({ blocked }) => blocked === null));

  await lab.press('freeze-leader');
  await driver.until(({ brokers }) => brokers[0]!.state === 'frozen');
  const last = await driver.settledAt(5);
  expect(last.audit).toMatchObject({ stored: 5, applied: 5, caughtByBroker: null, caughtByKey: 0 });
  expect(last.partitions.every(({ producerState }) => producerState === null)).toBe(true);
}, 120_000);
