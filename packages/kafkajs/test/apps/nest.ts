// An ordinary NestJS service and client. It knows nothing of sendonce. Decorators are applied by hand, since Node does not compile them.
import 'reflect-metadata';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ClientKafka, EventPattern, MessagePattern, Transport } from '@nestjs/microservices';
import { firstValueFrom } from 'rxjs';

const handled: unknown[] = [];

class Orders {
  created(order: unknown): void {
    handled.push(order);
  }

  count(): number {
    return handled.length;
  }
}
class AppModule {}

const method = (name: string) =>
  [Orders.prototype, name, Object.getOwnPropertyDescriptor(Orders.prototype, name)!] as const;
EventPattern('created')(...method('created'));
MessagePattern('count')(...method('count'));
Controller()(Orders);
Module({ controllers: [Orders] })(AppModule);

const options = (groupId: string) => ({
  client: { brokers: process.argv.slice(2), logLevel: 0 },
  consumer: { groupId, maxWaitTimeInMs: 20 },
  subscribe: { fromBeginning: true },
});
const service = await NestFactory.createMicroservice(AppModule, {
  transport: Transport.KAFKA,
  options: options('service'),
  logger: false,
});
await service.listen();

const client = new ClientKafka(options('client'));
client.subscribeToResponseOf('count');
await client.connect();
await firstValueFrom(client.emit('created', { id: 1 }));
let reply: unknown;
do reply = await firstValueFrom(client.send('count', {}));
while (Number(reply) === 0);

await client.close();
await service.close();
console.log(JSON.stringify({ handled, reply: Number(reply) }));
