import type { StartChaosClient } from './chaos-client.ts';
import { startFranzGo } from './franz-go.ts';
import { startKafkaTs } from './kafka-ts.ts';
import { startDropIn, startKafkajs } from './kafkajs.ts';
import { startPlatformatic } from './platformatic.ts';
import { startSendonce } from './sendonce.ts';

export const clients: Readonly<Record<string, StartChaosClient>> = {
  sendonce: startSendonce,
  'sendonce-kafkajs': startDropIn,
  kafkajs: startKafkajs,
  'kafka-ts': startKafkaTs,
  platformatic: startPlatformatic,
  'franz-go': startFranzGo,
};
