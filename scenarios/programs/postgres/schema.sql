CREATE TABLE invoices (
    order_id text PRIMARY KEY,
    cents integer NOT NULL
);
