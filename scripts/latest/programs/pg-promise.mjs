import pgPromise from 'pg-promise';
import { joined } from 'sendonce';
import { expectOneEffect, insert, url } from './one-effect.mjs';

const db = joined(pgPromise()(url));
await expectOneEffect((id, publish) =>
  db.tx(async (transaction) => {
    await transaction.none(insert, [id]);
    await publish(transaction);
  }),
);
