# Sequel (Ruby): schema parsing, sequences, savepoints.
require 'sequel'
def section(name) = puts("# #{name}")
def failure(what)
  p [what, 'no error', yield]
rescue Sequel::Error => e
  p [what, e.class, e.message.lines.first.chomp]
end
db = Sequel.connect(adapter: 'postgres', host: ENV['PGHOST'], port: ENV['PGPORT'], user: ENV['PGUSER'], database: ENV['PGDATABASE'])
section 'sequences'
db.run 'CREATE SEQUENCE s START 10 INCREMENT 5 CACHE 2'
p db.get(Sequel.function(:nextval, 's')), db['SELECT currval(?), lastval()', 's'].first, db[:s].first, db.get(Sequel.function(:setval, 's', 100, false))
ps = db['SELECT nextval(?) AS n', :$s].prepare(:first, :next)
p ps.call(s: 's'), ps.call(s: 's')
section 'errors'
failure('unknown') { db.get(Sequel.function(:nextval, 'nosuch')) }
failure('exists') { db.run 'CREATE SEQUENCE s' }
section 'transactions'
db.transaction(isolation: :serializable, rollback: :always) do
  db.run 'CREATE SEQUENCE gone'
  failure('savepoint') { db.transaction(savepoint: true) { db.get(Sequel.function(:nextval, 'nosuch')) } }
  p db.get(Sequel.function(:nextval, 'gone'))
end
failure('gone') { db.get(Sequel.function(:nextval, 'gone')) }
section 'schema'
db.create_table(:authors) { primary_key :id; String :name, size: 30, null: false, unique: true; check { id > 0 } }
db.create_table(:books) { primary_key :id, type: :Bignum; foreign_key :author_id, :authors, on_delete: :cascade; BigDecimal :price, size: [10, 2], default: 1.5; TrueClass :sold, default: false; index :price }
p db.tables, db.views, db.table_exists?(:books), db.table_exists?(:nosuch)
%i[authors books].each do |t|
  p db.schema(t).map { |c, i| [c, i.reject { |k, _| %i[oid base_oid].include?(k) }] }
  p db.primary_key(t), db.primary_key_sequence(t), db.indexes(t), db.foreign_key_list(t), db.check_constraints(t)
end
db.reset_primary_key_sequence(:authors)
p db[:authors].where(name: 'x').all, db[:books].join(:authors, id: :author_id).count, db[:authors].max(:id), db[:authors].for_update.first
p db.get(Sequel.function(:nextval, db.primary_key_sequence(:books)))
p db[:authors].use_cursor(rows_per_fetch: 2).all, db.server_version
section 'rows'
class Author < Sequel::Model(db[:authors]); one_to_many :books; end
class Book < Sequel::Model(db[:books]); many_to_one :author; end
refused = lambda do |what, &f|
  p [what, db.transaction(savepoint: true) { f.call }]
rescue Sequel::Error => e
  p [what, e.class, e.message]
end
ann = Author.create(name: 'Ann')
db[:authors].multi_insert([{ name: 'Bob' }, { name: 'Cid' }])
ann.add_book(price: 12.5)
p ann.add_book(sold: true).values, ann.books.map(&:id), Author.eager(:books).order(:name).map { |a| [a.name, a.books.size] }
p db[:books].where(sold: true).update(price: Sequel[:price] * 2), Book.sum(:price), db[:books].returning(:id).where(sold: true).delete
p db[:authors].insert_conflict.insert(name: 'Ann'), db[:authors].insert_conflict(target: :name, update: { name: 'Anna' }).insert(name: 'Ann')
refused.call('unique') { Author.create(name: 'Bob') }
refused.call('null') { db[:authors].insert(name: nil) }
refused.call('check') { db[:authors].insert(id: -1, name: 'Eve') }
refused.call('foreign key') { Book.create(author_id: 99) }
db.transaction(rollback: :always) { p Author.for_update.first(id: ann.id).name, ann.delete.exists?, Book.count }
p Author.count, Book.count, db.copy_table(db[:authors].order(:id), format: :csv)
db.copy_into(:authors, columns: %i[id name], data: ["50\tDan\n", "51\tEve\n"])
p db[:authors].select_order_map(:name)
db.drop_table :books, :authors
p db.tables
