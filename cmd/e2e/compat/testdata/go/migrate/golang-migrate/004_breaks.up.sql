ALTER TABLE books ADD COLUMN lost int;
INSERT INTO authors (name) VALUES ('Ann');

