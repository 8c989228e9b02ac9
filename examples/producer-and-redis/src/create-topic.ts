import { createClient } from 'sendonce';

const sendonce = await createClient({}); // reads KAFKA_BROKERS
await sendonce.ensureTopics({ payments: { partitions: 3 } });
await sendonce.close();
