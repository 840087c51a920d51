# Inserts with the Rails program of docs/applications.md, before a fork and in both processes after it.
require 'active_record'
$stdout.sync = true
ActiveRecord::Base.establish_connection(adapter: 'postgresql', host: ENV['PGHOST'], database: 'shop', username: 'app')
require 'page'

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

puts 'done'
$stdin.each_line do |line|
  item, name = line.split
  Seqd::SEQUENCES[['orders', Process.pid]] = Seqd::SEQUENCES[name] ||= Seqd::Sequence.new(name)
  Order.create!(item: item)
rescue StandardError => e
  puts e.message
ensure
  puts 'done'
end
