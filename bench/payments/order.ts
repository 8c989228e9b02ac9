/** The benchmarks' event. Without lines it is tiny, which hides every cost that grows with the value. With 20 lines it has about 2 KB. */
import { randomUUID } from 'node:crypto';
import { z } from 'zod';

export const orderSchema = z.object({
  id: z.string(),
  account: z.string(),
  total: z.number(),
  lines: z
    .array(
      z.object({ sku: z.string(), name: z.string(), quantity: z.number(), price: z.number(), currency: z.string() }),
    )
    .optional(),
});

/** The whole path's large event. Like most real schemas, this one changes its input, which makes `event()` do more work. */
export const placedSchema = orderSchema.extend({ channel: z.string().default('web'), placedAt: z.coerce.date() });

export type Order = z.infer<typeof orderSchema>;

const accounts = 10_000;

/** Returns a new order. Successive orders go to different accounts. */
export const nthOrder = (index: number, lineCount = 0): Order =>
  orderOf(randomUUID(), `account-${index % accounts}`, lineCount);

export function orderOf(id: string, account: string, lineCount: number): Order {
  const lines = Array.from({ length: lineCount }, (_, index) => ({
    sku: `SKU-${100_000 + index}`,
    name: 'A product with a name',
    quantity: index + 1,
    price: 1_999,
    currency: 'EUR',
  }));
  return { id, account, total: 2_000, ...(lineCount > 0 && { lines }) };
}
