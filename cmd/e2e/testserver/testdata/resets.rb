require 'active_record'
ActiveRecord::Base.establish_connection(ENV['DATABASE_URL'])
class Customer < ActiveRecord::Base; end
connection = Customer.connection
def check(what, holds) = holds || abort("wrong ID after #{what}")

first = Customer.create!(name: 'a').id
check 'the schema', first > 2**53
connection.reset_pk_sequence!('customers')
check 'a reset with rows', Customer.create!(name: 'a').id == first + 1
connection.truncate_tables('customers', 'orders')
check 'truncation', Customer.create!(name: 'a').id == first + 2
Customer.delete_all
connection.reset_pk_sequence!('customers')
check 'a reset without rows', Customer.create!(name: 'a').id == 1
puts 'ok'
