CREATE TABLE invoices (order_id text PRIMARY KEY, amount numeric NOT NULL);
CREATE TABLE counted (order_id text PRIMARY KEY);
CREATE TABLE revenue (product text PRIMARY KEY, total numeric NOT NULL);
CREATE TABLE outbox (id bigserial PRIMARY KEY, payload text NOT NULL, sent boolean NOT NULL DEFAULT false);
