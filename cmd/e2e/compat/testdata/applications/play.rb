# Inserts with the Rails program of docs/applications.md, before a fork and in both processes after it.
require 'active_record'
require 'active_support/testing/time_helpers'
require 'stringio'
$stdout.sync = true
ActiveRecord::Base.establish_connection(adapter: 'postgresql', host: ENV['PGHOST'], database: 'shop', username: 'app')
require 'orders'
Object.new.extend(ActiveSupport::Testing::TimeHelpers).freeze_time # No deadline may depend on the wall clock.

def add(name)
  6.times do |i|
    Order.create!(item: i % 3 == 1 ? 'refused' : name)
  rescue StandardError => e
    puts e.message
  end
end

add('Rails')
child = fork { add('Rails') }
add('Rails')
abort unless Process.wait2(child)[1].success?

def in_child(reuse_pid)
  parent = Process.pid
  child = fork do
    Seqd.const_set(:Process, Process.clone.tap { |p| p.define_singleton_method(:pid) { parent } }) if reuse_pid
    yield
    GC.start
  end
  raise 'the child failed' unless Process.wait2(child)[1].success?
end

# Checks a connection that the application holds itself. One child uses it, and another drops it.
def check_connection(reuse_pid)
  held = Thread.new { [Seqd::Connection.new] }.value
  session = -> { Thread.new { held.first.query('SELECT pg_backend_pid()') }.value } # This keeps it off our stack.
  parent = session.call
  in_child(reuse_pid) { raise "a child uses its parent's connection" if session.call == parent }
  in_child(reuse_pid) { held.clear }
  raise "a child has closed its parent's connection" if session.call != parent
  held.first.send(:disconnect)
end

# Forks while another thread has an open transaction, and then while this thread has one.
def fork_in_transaction
  check = lambda do |&meanwhile|
    Order.transaction do
      order = Order.create!(item: 'parent')
      meanwhile.call
      raise "a child has ended its parent's transaction" unless Order.delete(order.id) == 1
    end
  end
  child = -> { in_child(false) { Order.create!(item: 'child').delete } }

  opened, forked = Queue.new, Queue.new
  other = Thread.new { Order.connection_pool.with_connection { check.call { opened.close && forked.pop } } }
  opened.pop
  child.call
  forked.close
  other.join

  check.call(&child)
end

# Interrupts a call at each of its steps in turn. Another thread must then get a new ID.
def interrupt_everywhere(name)
  [[[], false], [[0], false], [[], true]].each do |cache, uncached|
    sequence = Seqd::Sequence.new(name)
    sequence.instance_variable_set(:@uncached, uncached)
    ids = [sequence.nextval]
    (1..).each do |steps|
      sequence.instance_variable_get(:@filling)&.join
      sequence.instance_variable_get(:@cache).replace(cache)
      tracer = TracePoint.new(:line, :c_return) { throw :interrupt if (steps -= 1).zero? }
      finished = catch(:interrupt) { tracer.enable(target_thread: Thread.current) { sequence.nextval } }
      ids += Thread.new { [sequence.nextval, sequence.nextval] }.value
      break if finished
    end
    ids.delete(0)
    raise "want many distinct IDs, got #{ids}" unless ids.size > 5 && ids == ids.uniq
  end
end

# A model whose ID is not the primary key of its table.
class Product < ActiveRecord::Base
  extend Seqd::Model
  ids_from_seqd 'orders', column: :number
end

class Ticket < ActiveRecord::Base
  extend Seqd::Model
  ids_from_seqd 'orders'
end

# Another model must keep PostgreSQL's IDs.
class Note < ActiveRecord::Base; end

def bulk
  Order.reset_column_information
  $stderr = StringIO.new
  rows = [{ item: 'a' }.freeze, { 'item' => 'b' }.freeze]
  [Order, Order.where(item: 'c')].each do |target|
    %i[create! insert_all insert_all! upsert_all].each { |way| target.public_send(way, rows) }
    %i[insert insert! upsert].each { |way| target.public_send(way, { id: nil, item: 'd' }) }
    puts 'stored 11'
  end
  raise "want one warning, got: #{$stderr.string}" unless $stderr.string.scan('has a sequence in PostgreSQL').one?

  id = Order.maximum(:id)
  Order.upsert_all([{ id: id, item: 'updated' }])
  raise 'an explicit ID was replaced' unless Order.find(id).item == 'updated'

  # Only later versions of Rails accept an alias here, so this checks the row that they would receive.
  Order.alias_attribute :number, :id
  row = ActiveRecord::InsertAll.allocate.send(:with_seqd_id, Order, { number: id })
  raise 'an ID under an alias was replaced' unless row == { number: id }

  Product.connection.execute('CREATE TABLE products (name text PRIMARY KEY, number bigint NOT NULL, price int)')
  number = Product.create!(name: 'a').number
  Product.upsert_all([{ name: 'a', price: 1 }])
  raise 'an upsert has changed an ID' unless Product.pluck(:number, :price) == [[number, 1]]
  Product.upsert_all([{ name: 'a', number: 7 }])
  raise 'an upsert has ignored an explicit ID' unless Product.pluck(:number) == [7]

  Ticket.connection.create_table(:tickets, primary_key: :code, id: :bigint, default: nil)
  raise 'a primary key with another name got no ID' unless Ticket.create!.code > number

  Note.connection.create_table(:notes) { |t| t.text :item }
  raise 'another model got IDs from seqd' unless Note.insert_all!(rows, returning: [:id]).rows == [[1], [2]]
ensure
  $stderr = STDERR
end

# Runs the migration that the example's comment shows.
def create_table
  Order.connection.instance_eval("#{File.read('orders.rb')[/create_table .*/]} do |t| t.text :item end")
  Order.reset_column_information
end

# Depending on its version, Timeout interrupts a call with raise or with throw.
interrupts = [-> { raise Timeout::Error }, -> { throw :interrupt }]
trap('USR1') do
  puts 'done'
  interrupts.rotate!.last.call
end

puts 'done'
$stdin.each_line do |line|
  command, name = line.split
  Seqd::SEQUENCES['orders'] = Seqd::SEQUENCES[name] ||= Seqd::Sequence.new(name)
  case command
  when 'fork', 'fork-with-reused-pid'
    check_connection(command != 'fork')
    in_child(command != 'fork') {}
    in_child(command != 'fork') { Order.create!(item: 'child') }
  when 'take-500' then 500.times { Seqd.nextval('orders') }
  when 'fork-in-transaction' then fork_in_transaction
  when 'interrupt-everywhere' then interrupt_everywhere(name)
  when 'bulk' then bulk
  when 'create-table' then create_table
  else catch(:interrupt) { Order.create!(item: command) }
  end
rescue StandardError => e
  puts e.message
ensure
  Order.connection_pool.release_connection # Rails does this after each request.
  puts 'done'
end
