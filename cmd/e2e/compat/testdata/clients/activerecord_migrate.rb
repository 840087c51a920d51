# ActiveRecord's migrations, up and down, with rows; then models with relations, and errors.
require 'active_record'
require 'stringio'
def section(name) = puts("# #{name}")
def failure(what)
  p [what, 'no error', yield]
rescue ActiveRecord::ActiveRecordError => e
  p [what, e.class, e.cause.class, e.message]
end
ActiveRecord::Base.establish_connection(adapter: 'postgresql', database: ENV['PGDATABASE'], username: ENV['PGUSER'], host: ENV['PGHOST'], port: ENV['PGPORT'])
class Author < ActiveRecord::Base
  has_many :books, dependent: :destroy
  validates :name, presence: true
end
class Book < ActiveRecord::Base
  belongs_to :author, counter_cache: true
  has_and_belongs_to_many :tags
  scope :dear, -> { where('price > ?', 10) }
end
class Tag < ActiveRecord::Base; has_and_belongs_to_many :books; end

V = ActiveRecord::Migration[6.1]
class CreateAuthors < V
  def change
    create_table(:authors) { |t| t.string :name, limit: 30, null: false, index: { unique: true }; t.integer :books_count, default: 0, null: false; t.timestamps }
    reversible { |d| d.up { %w[Ann Bob].each { |n| Author.create!(name: n) } } }
  end
end
class CreateBooks < V
  def change
    create_table :books do |t|
      t.references :author, null: false, foreign_key: true
      t.text :title, null: false
      t.decimal :price, precision: 8, scale: 2, default: 5
      t.jsonb :extra, default: {}
      t.integer :years, array: true, default: []
    end
    create_table(:tags) { |t| t.string :word }
    create_join_table(:books, :tags) { |t| t.index %i[book_id tag_id], unique: true }
    reversible do |d|
      d.up { execute "INSERT INTO books (author_id, title) SELECT id, 'Life of ' || name FROM authors ORDER BY id" }
      d.down { Book.delete_all }
    end
  end
end
class ChangeBooks < V
  def up
    add_column :books, :pages, :integer, default: 100, null: false
    add_check_constraint :books, 'pages > 0', name: 'has_pages'
    rename_column :books, :title, :name
    change_column :books, :pages, :bigint
    add_index :books, :name, algorithm: :concurrently if false
    execute 'UPDATE books SET pages = pages + id'
  end
  def down
    rename_column :books, :name, :title
    remove_column :books, :pages
  end
end
class Breaks < V
  def up
    add_column :books, :lost, :integer
    execute "INSERT INTO authors (name, created_at, updated_at) VALUES ('Ann', now(), now())"
  end
end
migrations = [CreateAuthors, CreateBooks, ChangeBooks, Breaks].each_with_index.map { |m, i| m.new(m.name, i + 1) }
schema = ActiveRecord::Base.connection.schema_migration
schema.create_table
ActiveRecord::InternalMetadata.create_table
conn = ActiveRecord::Base.connection
$stdout.sync = true
quiet = lambda do |&f| # what it prints has times in it
  said, $stdout = $stdout, StringIO.new
  begin
    f.call
  ensure
    said, $stdout = $stdout, said
    puts said.string.gsub(/\d+\.\d+s/, 'TIME')
  end
end
state = lambda do
  [Author, Book, Tag].each(&:reset_column_information)
  p schema.all_versions
  (conn.tables - %w[ar_internal_metadata]).sort.each do |t|
    p [t, conn.select_all("SELECT * FROM #{t} ORDER BY 1").map { |r| r.reject { |k, _| k.end_with?('_at') } }]
  end
end
section 'up'
[1, 3].each { |v| quiet.call { ActiveRecord::Migrator.new(:up, migrations, schema, v).migrate }; state.call }
section 'a migration that fails'
begin
  quiet.call { ActiveRecord::Migrator.new(:up, migrations, schema).migrate }
rescue StandardError => e
  p e.class, e.cause.class, e.message
end
state.call
section 'rows'
ann = Author.find_by!(name: 'Ann')
book = ann.books.create!(name: 'Birds', price: '12.5', extra: { a: [1, nil] }, years: [1999, 2001])
book.tags << Tag.create!(word: 'birds')
p book.reload.attributes, ann.reload.books_count, ann.books.order(:id).pluck(:name), Book.dear.count, Book.where('years @> ARRAY[1999]').count
p Author.insert_all([{ name: 'Ann', created_at: Time.at(0), updated_at: Time.at(0) }, { name: 'Cid', created_at: Time.at(0), updated_at: Time.at(0) }]).rows
p Author.upsert_all([{ name: 'Cid', books_count: 7, created_at: Time.at(0), updated_at: Time.at(0) }], unique_by: :name).rows, Author.find_by(name: 'Cid').books_count
p Book.where(price: 5).update_all('price = price * 2'), Book.order(:id).pluck(:price), Book.sum(:price), Book.joins(:author).group('authors.name').count.sort
p Author.includes(books: :tags).order(:name).map { |a| [a.name, a.books.map { |b| [b.name, b.tags.map(&:word)] }.sort] }, Author.left_joins(:books).where(books: { id: nil }).pluck(:name)
p book.update(name: 'Fish'), book.saved_changes, book.increment!(:pages, 5).pages, Author.find_or_create_by!(name: 'Dan').previously_new_record?
Author.transaction { p ann.lock!.name }
section 'errors'
failure('unique') { Author.create!(name: 'Ann') }
failure('foreign key') { Book.insert!({ name: 'By nobody', author_id: 999 }) }
failure('still used') { Author.where(name: 'Ann').delete_all }
failure('null') { Book.create!(author: ann) }
failure('check') { Book.create!(author: ann, name: 'Thin', pages: 0) }
failure('too long') { Author.create!(name: 'x' * 31) }
failure('range') { Book.create!(author: ann, name: 'Dear', price: 10**7) }
failure('invalid') { Author.create! }
Author.transaction do
  Author.transaction(requires_new: true) { Book.delete_all; raise ActiveRecord::Rollback }
  p Book.count
  p ann.destroy.destroyed?, Book.count
  raise ActiveRecord::Rollback
end
p Book.count, Author.count
section 'down'
quiet.call { ActiveRecord::Migrator.new(:down, migrations, schema, 1).migrate }
state.call
quiet.call { ActiveRecord::Migrator.new(:down, migrations, schema, 0).migrate }
state.call
