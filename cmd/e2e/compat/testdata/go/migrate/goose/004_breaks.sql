-- +goose Up
ALTER TABLE books ADD COLUMN lost int;
INSERT INTO authors (name) VALUES ('Ann');

-- +goose Down
ALTER TABLE books DROP COLUMN lost;
