# Prints an ID for each sequence. Like an application's tests, it sets IDS_HOSTS after it has loaded the program.
require 'seqd'

ENV['IDS_HOSTS'] = ARGV.shift
ARGV.each { |name| puts Seqd.nextval(name) }
