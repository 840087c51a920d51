-- +goose Up
-- +goose StatementBegin
CREATE TABLE books (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    author_id int NOT NULL REFERENCES authors ON DELETE CASCADE,
    title text NOT NULL
);
-- +goose StatementEnd
CREATE INDEX ON books (title);
INSERT INTO books (author_id, title) SELECT id, 'Life of ' || name FROM authors ORDER BY id;

-- +goose Down
DROP TABLE books;
