CREATE TABLE authors (id serial PRIMARY KEY, name text NOT NULL UNIQUE);
INSERT INTO authors (name) VALUES ('Ann'), ('Bob');

