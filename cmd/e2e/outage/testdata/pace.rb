# Appended to the Ruby program of docs/applications.md. Prints its IDs.
BEGIN {
  # Loading Rails would take more CPU time than the rest of the program.
  module ActiveRecord
    class InsertAll; end

    class Base
      def self.before_create; end
    end
  end
}

loop do
  $stdout.syswrite("id ruby-pg #{Seqd.nextval('orders')}\n")
  sleep ENV['INTERVAL_MS'].to_i / 1000.0
rescue Timeout::Error => e
  warn e.message
end
