# Appended to the Ruby program of docs/applications.md. Prints its IDs.
loop do
  $stdout.syswrite("id ruby-pg #{Seqd.nextval('orders')}\n")
  sleep ENV['INTERVAL_MS'].to_i / 1000.0
rescue Timeout::Error => e
  warn e.message
end
