/**
 * - `payment_requests`: what clients asked for, by their key, and the id they received. `accepted_at` is set with the record's row in the outbox.
 * - `entries`: two for each payment, whose sum is zero. No unique constraint keeps a payment from being applied twice: that is the business
 *   key's task, and a failure of it must show in the reconciliation instead of being hidden here.
 * - `refusals`: records that the ledger could not apply, by their position in the log.
 * - `notifications`: stands for the mail provider's own list of what it sent. A real one can't join our transaction, so nothing here does.
 */
const createTables = `
CREATE TABLE IF NOT EXISTS accounts (
  account text PRIMARY KEY,
  balance_minor bigint NOT NULL DEFAULT 0
);

CREATE TABLE IF NOT EXISTS payment_requests (
  idempotency_key text PRIMARY KEY,
  payment_id uuid NOT NULL UNIQUE,
  from_account text NOT NULL REFERENCES accounts,
  to_account text NOT NULL REFERENCES accounts,
  amount_minor bigint NOT NULL CHECK (amount_minor > 0),
  currency text NOT NULL,
  requested_at timestamptz NOT NULL DEFAULT now(),
  accepted_at timestamptz
);

CREATE TABLE IF NOT EXISTS entries (
  entry_id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  payment_id uuid NOT NULL,
  account text NOT NULL REFERENCES accounts,
  amount_minor bigint NOT NULL CHECK (amount_minor <> 0),
  posted_at timestamptz NOT NULL DEFAULT now()
);
CREATE INDEX IF NOT EXISTS entries_by_payment ON entries (payment_id);

CREATE TABLE IF NOT EXISTS refusals (
  topic text NOT NULL,
  partition integer NOT NULL,
  "offset" bigint NOT NULL,
  payment_id text,
  reason text NOT NULL,
  refused_at timestamptz NOT NULL DEFAULT now(),
  PRIMARY KEY (topic, partition, "offset")
);

CREATE TABLE IF NOT EXISTS notifications (
  payment_id uuid NOT NULL,
  sent_at timestamptz NOT NULL DEFAULT now()
);

INSERT INTO accounts (account)
SELECT 'account-' || number FROM generate_series(0, 99) AS number
ON CONFLICT DO NOTHING;
`;

/** Scopes idempotency keys by client. `from_format_1` marks the requests whose deduplication keys were stored without one. */
const scopeKeysByClient = `
ALTER TABLE payment_requests
  ADD COLUMN IF NOT EXISTS client text,
  ADD COLUMN IF NOT EXISTS from_format_1 boolean NOT NULL DEFAULT false;
UPDATE payment_requests SET client = from_account, from_format_1 = true WHERE client IS NULL;
ALTER TABLE payment_requests
  ALTER COLUMN client SET NOT NULL,
  DROP CONSTRAINT payment_requests_pkey,
  ADD PRIMARY KEY (client, idempotency_key);
`;

/**
 * Migration N is at index N - 1. Append only: never edit one that was released. Formats 1 and 2 recorded no schema version, so the first
 * two migrations also run on tables that already have their changes.
 */
export const migrations: readonly string[] = [createTables, scopeKeysByClient];
