CREATE TABLE orders (id text PRIMARY KEY, amount integer NOT NULL);
-- Only orders_fixed.py uses this table.
CREATE TABLE outbox (position bigserial PRIMARY KEY, key text NOT NULL, event text NOT NULL);
