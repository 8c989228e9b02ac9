/** Each service has a database of its own. These statements stand in for its migrations. */
export const tables = {
  order: `CREATE TABLE IF NOT EXISTS orders (id text PRIMARY KEY, request_key text UNIQUE, body jsonb, status text)`,
  stock: `
    CREATE TABLE IF NOT EXISTS items (sku text PRIMARY KEY, price int, available int);
    CREATE TABLE IF NOT EXISTS reservations (id text PRIMARY KEY, sku text, quantity int);
    INSERT INTO items VALUES ('pen', 10, 100) ON CONFLICT DO NOTHING`,
  payment: `CREATE TABLE IF NOT EXISTS payments (id text PRIMARY KEY, charge text, status text)`,
};
