CREATE INDEX CONCURRENTLY books_author ON books (author_id);
ALTER TABLE books ADD COLUMN pages int NOT NULL DEFAULT 100;
UPDATE books SET pages = pages + id;

