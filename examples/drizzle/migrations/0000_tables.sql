CREATE TABLE "invoices" (
	"number" serial PRIMARY KEY NOT NULL,
	"order_id" text NOT NULL,
	"total" integer NOT NULL
);
--> statement-breakpoint
CREATE TABLE "orders" (
	"id" text PRIMARY KEY NOT NULL,
	"total" integer NOT NULL
);
